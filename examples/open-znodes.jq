# Lists the znodes that anyone can change, from the output of `quorate export --acl`.
#
# The list omits znodes that are open only for reading. To include them, replace `[cdwa]` with `[cdrwa]`.
.root[1:] as $root
| .nodes[]
| select(any(.acl[]; test("^world:anyone:.*[cdwa]")))
| "/" + ([$root, .path] - [""] | join("/"))
