# Dependencies are pinned exactly, so users get a fix only through an update here.
version: 2
updates:
  - package-ecosystem: npm
    directory: /
    schedule: { interval: weekly }
    cooldown: { default-days: 7 }
    # Keeps the ranges of the peer dependencies.
    versioning-strategy: increase-if-necessary
    # scripts/set-version.mjs sets these.
    ignore:
      - dependency-name: quorate
      - dependency-name: "@quorate/*"
    # A major version can drop a supported Node.js, so it gets its own pull request.
    groups:
      security: { applies-to: security-updates, patterns: ["*"] }
      runtime: { dependency-type: production, update-types: [minor, patch] }
      development: { dependency-type: development, update-types: [minor, patch] }
  - package-ecosystem: github-actions
    directory: /
    schedule: { interval: weekly }
    groups:
      actions: { patterns: ["*"] }
