# The results of releases that were wrong. Any other difference from a recording fails, and so does an entry that is
# no longer needed. A regression does not belong here. ../../README.md explains the fields.

- why: A workbook's 0.1 became 10, which broke sums and filters.
  releases: [0.7.0]
  scenario: workbooks
  steps: [percent-import, percent-values, percent-filter, percent-sum]
  as_in: 0.6.0

- why: A merged price reached only the first of its records.
  releases: [0.7.0]
  scenario: workbooks
  steps: [merged-import, merged-rows, merged-filter]
  as_in: 0.6.0

- why: The newest entry of the backup folder was a ledger, which has no documents.
  releases: [0.7.0]
  scenario: backups
  steps: [by-time, by-name]
  differences:
    - stdout[0] was "granary-ID.at-TIME.owner-ID.ledger", and is "granary-ID-TIME.backup"
    - stdout[1] was "granary-ID-TIME.backup", and is "granary-ID-0.at-TIME.owner-ID.ledger"

- why: Without a ledger, a restore brought back erased documents unnoticed.
  releases: [0.6.0]
  scenario: backups
  steps: [by-time, by-name]
  differences:
    - stdout[1] gained "granary-ID-0.at-TIME.owner-ID.ledger"

- why: A payment that equals its invoices was left out as their total.
  releases: [0.6.0]
  scenario: sums
  steps: [equal-payment]
  as_in: 0.7.0

- why: A dated row was left out only because it adds up, as such a payment does. It may stay if a warning gives the sum without it.
  releases: [0.6.0]
  scenario: sums
  steps: [closing, month]
  as_in: 0.7.0
  warning: the result is 5472.8 instead of 10945.6

- why: The version 1.10 became the number 1.1.
  releases: [0.6.0]
  scenario: imports
  steps: [types, typed-values]
  as_in: 0.7.0

- why: &percent A CSV file's 15% lost its sign in metadata and facets, where 0.5.0 had kept it.
  releases: [0.6.0]
  scenario: imports
  steps: [no-ids, derived-ids]
  as_in: 0.7.0

- why: *percent
  releases: [0.6.0]
  scenario: filters
  steps: [percent-import, percent-as-written, percent-above]
  as_in: 0.7.0
