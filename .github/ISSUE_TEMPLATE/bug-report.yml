name: Bug report
description: Quorate does not behave as its manual says.
body:
  - type: markdown
    attributes:
      value: |
        **This report is public. Remove secrets from everything that you paste.**
        Look for passwords, SASL credentials, private keys and znode data. Replace host names, paths and identities that are confidential.

        Report a vulnerability privately, as [SECURITY.md](https://github.com/quorate/quorate/blob/main/SECURITY.md) describes.
  - type: textarea
    id: behaviour
    attributes:
      label: What happened, and what did you expect?
      description: Include the error's `code` and message, and any warnings that the client logged.
    validations:
      required: true
  - type: textarea
    id: reproduction
    attributes:
      label: Steps to reproduce
      description: A short program helps most. `quorate dev` starts a local server for it.
  - type: input
    id: quorate
    attributes:
      label: Quorate version and commit
      description: |
        In your project, `npm ls @quorate/core` prints the version.
        `node -p "require('@quorate/core/package.json').gitHead"` prints the commit.
        In a clone of Quorate, use `git rev-parse HEAD` instead.
    validations:
      required: true
  - type: input
    id: node
    attributes:
      label: Node.js version
      description: The output of `node --version`. If you use Bun or Deno, give its name and version.
    validations:
      required: true
  - type: input
    id: zookeeper
    attributes:
      label: ZooKeeper version
      description: "`quorate status` prints it. Say so if you use ClickHouse Keeper or the embedded server."
    validations:
      required: true
  - type: input
    id: driver
    attributes:
      label: Driver
      description: Write "default" unless you use `@quorate/native`. For the native driver, add the version that `npm ls zookeeper` prints.
    validations:
      required: true
  - type: textarea
    id: doctor
    attributes:
      label: Output of quorate doctor
      description: |
        Run `quorate doctor --connect <servers>` on the application's host, with the application's credentials.
        The command creates and deletes one ephemeral znode.
        Its output names servers, identities and paths. Remove secrets before you paste it.
      render: text
