# Lists the znodes that anyone can change, from the output of `quorate export --acl`.
#
# The list omits znodes that are open only for reading. To include them, replace `[cdwa]` with `[cdrwa]`.
# To list all znodes, as for a change of their ACLs, omit the `select(…)` step.
#
# The operator must be able to read the whole subtree. Otherwise the export fails with NO_AUTH, and the list is empty.
#
# The export omits watchers' reports, such as /orders/.history/config@instances, and a .history directory without
# histories. Check and set their ACLs with `quorate acl`. New versions in a history copy their configuration's ACL.
.root[1:] as $root
| .nodes[]
| select(any(.acl[]; test("^world:anyone:.*[cdwa]")))
| "/" + ([$root, .path] - [""] | join("/"))
