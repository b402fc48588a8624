# Checks the external links of the documents. It is not part of .ci/run, which may run without a network;
# test/docs checks the links within the repository.
name: Links

on:
  # In a public repository, GitHub disables this workflow after 60 days without activity.
  # `gh workflow enable links.yml` enables it again.
  schedule: [{ cron: "17 5 * * 1" }]
  workflow_dispatch:
  pull_request: { paths: ["**.md", ".github/workflows/links.yml"] }

permissions:
  contents: read

jobs:
  links:
    runs-on: ubuntu-latest
    timeout-minutes: 10
    steps:
      - uses: actions/checkout@v5
        with: { persist-credentials: false }
      - uses: actions/setup-node@v5
        with: { node-version: "24" }
      - run: npx --yes linkinator@8.1.0 "*.md" "docs/**/*.md" "packages/*/README.md" --markdown --retry --timeout 20000
