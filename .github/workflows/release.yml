# Publishes the packages with provenance when a version tag is pushed. scripts/release/README.md has the steps.
# If a package does not exist on npm yet, the job fails before it publishes anything: trusted publishing cannot create a package.
name: Release

on:
  push: { tags: ["v*"] }

concurrency: release

permissions:
  contents: read

jobs:
  test:
    if: github.repository == 'quorate/quorate'
    runs-on: ubuntu-latest
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v5
        with: { persist-credentials: false }
      - uses: actions/setup-node@v5
        with: { node-version: "24" }
      - name: Compare the tag with the version
        run: |
          expected="v$(node -p 'require("./packages/core/package.json").version')"
          [ "$GITHUB_REF_NAME" = "$expected" ] || { echo "the tag must be $expected, got $GITHUB_REF_NAME"; exit 1; }
      - run: npm ci
      - run: npm run check
      - run: npm test
  # Any code in this job can publish, so it runs no test and no install script of a dependency.
  publish:
    needs: test
    runs-on: ubuntu-latest
    timeout-minutes: 15
    permissions:
      contents: read
      # npm's trusted publishing and the provenance statement.
      id-token: write
    steps:
      - uses: actions/checkout@v5
        with: { persist-credentials: false }
      - uses: actions/setup-node@v5
        with: { node-version: "24", registry-url: "https://registry.npmjs.org", package-manager-cache: false }
      - run: npm ci --ignore-scripts
      - run: node scripts/publish.mjs --trusted
