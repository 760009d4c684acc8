# Finds duplicated code, for make report.
version: "2"
run:
  tests: false
  modules-download-mode: readonly
linters:
  default: none
  enable: [dupl]
  settings:
    dupl: {threshold: 150}
  exclusions:
    generated: lax
issues:
  max-issues-per-linter: 0
  max-same-issues: 0
