# Tests the integrations against the latest NestJS, undici and OpenTelemetry, whose internals they use. It is not part
# of .ci/run, whose pinned versions keep another project's release from failing a pull request.
name: Latest peers

on:
  # In a public repository, GitHub disables this workflow after 60 days without activity.
  # `gh workflow enable latest-peers.yml` enables it again.
  schedule: [{ cron: "43 5 * * 1" }]
  workflow_dispatch:

permissions:
  contents: read

jobs:
  latest-peers:
    runs-on: ubuntu-latest
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v5
        with: { persist-credentials: false }
      - uses: actions/setup-node@v5
        # A peer's new major version can drop an older Node.js.
        with: { node-version: latest, package-manager-cache: false }
      - run: npm run test:latest-peers
