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

- why: The first row of a form named the values below it.
  releases: [0.6.0, 0.7.0]
  scenario: layout
  steps: [form]
  differences:
    - 'stdout[2] was "Name: Position; Ida Berg: Clerk; Team: Room; Buying: Lake", and is "Name | Ida Berg | Team | Buying"'
    - 'stdout[3] gained "Position | Clerk | Room | Lake"'

- why: The first row of a sheet named the values below it without any evidence.
  releases: [0.6.0, 0.7.0]
  scenario: layout
  steps: [words]
  differences:
    - 'stdout[2] was "Rye: Oats; Dark: Pale; Sour: Mild", and is "Rye | Dark | Sour"'
    - 'stdout[3] gained "Oats | Pale | Mild"'

- why: The rows that merged cells cover counted as gaps, after which a record became the header.
  releases: [0.6.0, 0.7.0]
  scenario: layout
  steps: [tall-rows]
  differences:
    - 'stdout[3] was "Packing: Loading; Fills the sacks: Takes 2 hours", and is "Task: Packing; Description: Fills the sacks"'
    - 'stdout[4] gained "Task: Loading; Description: Takes 2 hours"'

- why: A second header and its rows got the names of the first.
  releases: [0.6.0, 0.7.0]
  scenario: layout
  steps: [second-header]
  differences:
    - 'stdout[1] was "Grain: Name; Bin: Role", and is "Name: Ida; Role: Miller"'
    - 'stdout[2] lost "Grain: Ida; Bin: Miller"'

- why: Both lists of a slide followed the second heading.
  releases: [0.6.0, 0.7.0]
  scenario: layout
  steps: [columns]
  differences:
    - 'stdout[2] was "Discard", and is "Dry rye and oats"'
    - 'stdout[4] was "Dry rye and oats", and is "Discard"'

- why: The dates of bookings were parted from their payees.
  releases: [0.6.0]
  scenario: layout
  steps: [bookings]
  differences:
    - 'stdout[0] was "DATE | PAYEE OLD BALANCE | AMOUNT 80.00", and is "DATE | PAYEE | | | AMOUNT"'
    - 'stdout[1] was "01/09 | | 11.40", and is "| OLD BALANCE | | | 80.00"'
    - 'stdout[2] was "02/09 | | 18.40", and is "01/09 | FJORD DAIRY | OSLO | NO | 11.40"'
    - 'stdout[3] was "03/09 | | 25.40", and is "02/09 | FJORD FERRY | OSLO | NO | 18.40"'
    - 'stdout[4] was "04/09 | | 32.40", and is "03/09 | FJORD GARAGE | OSLO | NO | 25.40"'
    - 'stdout[5] was "05/09 | | 39.40", and is "04/09 | FJORD PRINTER | OSLO | NO | 32.40"'
    - 'stdout[6] was "06/09 | | 46.40", and is "05/09 | FJORD BAKERY | OSLO | NO | 39.40"'
    - 'stdout[7] was "07/09 | | 53.40", and is "06/09 | FJORD LAUNDRY | OSLO | NO | 46.40"'
    - 'stdout[8] was "08/09 | | 60.40", and is "07/09 | FJORD DAIRY | OSLO | NO | 53.40"'
    - 'stdout[9] was "09/09 | | 67.40", and is "08/09 | FJORD FERRY | OSLO | NO | 60.40"'
    - 'stdout[10] was "10/09 | | 74.40", and is "09/09 | FJORD GARAGE | OSLO | NO | 67.40"'
    - 'stdout[11] was "11/09 | | 81.40", and is "10/09 | FJORD PRINTER | OSLO | NO | 74.40"'
    - 'stdout[12] was "12/09 | | 88.40", and is "11/09 | FJORD BAKERY | OSLO | NO | 81.40"'
    - 'stdout[13] was "", and is "12/09 | FJORD LAUNDRY | OSLO | NO | 88.40"'
    - 'stdout[14] lost "FJORD DAIRY | OSLO | NO"'
    - 'stdout[15] lost "FJORD FERRY | OSLO | NO"'
    - 'stdout[16] lost "FJORD GARAGE | OSLO | NO"'
    - 'stdout[17] lost "FJORD PRINTER | OSLO | NO"'
    - 'stdout[18] lost "FJORD BAKERY | OSLO | NO"'
    - 'stdout[19] lost "FJORD LAUNDRY | OSLO | NO"'
    - 'stdout[20] lost "FJORD DAIRY | OSLO | NO"'
    - 'stdout[21] lost "FJORD FERRY | OSLO | NO"'
    - 'stdout[22] lost "FJORD GARAGE | OSLO | NO"'
    - 'stdout[23] lost "FJORD PRINTER | OSLO | NO"'
    - 'stdout[24] lost "FJORD BAKERY | OSLO | NO"'
    - 'stdout[25] lost "FJORD LAUNDRY | OSLO | NO"'

- why: The dates of bookings were parted from their payees.
  releases: [0.7.0]
  scenario: layout
  steps: [bookings]
  differences:
    - 'stdout[0] was "DATE", and is "DATE | PAYEE | | | AMOUNT"'
    - 'stdout[1] was "", and is "| OLD BALANCE | | | 80.00"'
    - 'stdout[2] was "01/09 02/09 03/09 04/09 05/09 06/09 07/09 08/09 09/09 10/09 11/09 12/09", and is "01/09 | FJORD DAIRY | OSLO | NO | 11.40"'
    - 'stdout[3] was "", and is "02/09 | FJORD FERRY | OSLO | NO | 18.40"'
    - 'stdout[4] was "PAYEE | | | AMOUNT", and is "03/09 | FJORD GARAGE | OSLO | NO | 25.40"'
    - 'stdout[5] was "OLD BALANCE | | | 80.00", and is "04/09 | FJORD PRINTER | OSLO | NO | 32.40"'
    - 'stdout[6] was "FJORD DAIRY | OSLO | NO | 11.40", and is "05/09 | FJORD BAKERY | OSLO | NO | 39.40"'
    - 'stdout[7] was "FJORD FERRY | OSLO | NO | 18.40", and is "06/09 | FJORD LAUNDRY | OSLO | NO | 46.40"'
    - 'stdout[8] was "FJORD GARAGE | OSLO | NO | 25.40", and is "07/09 | FJORD DAIRY | OSLO | NO | 53.40"'
    - 'stdout[9] was "FJORD PRINTER | OSLO | NO | 32.40", and is "08/09 | FJORD FERRY | OSLO | NO | 60.40"'
    - 'stdout[10] was "FJORD BAKERY | OSLO | NO | 39.40", and is "09/09 | FJORD GARAGE | OSLO | NO | 67.40"'
    - 'stdout[11] was "FJORD LAUNDRY | OSLO | NO | 46.40", and is "10/09 | FJORD PRINTER | OSLO | NO | 74.40"'
    - 'stdout[12] was "FJORD DAIRY | OSLO | NO | 53.40", and is "11/09 | FJORD BAKERY | OSLO | NO | 81.40"'
    - 'stdout[13] was "FJORD FERRY | OSLO | NO | 60.40", and is "12/09 | FJORD LAUNDRY | OSLO | NO | 88.40"'
    - 'stdout[14] lost "FJORD GARAGE | OSLO | NO | 67.40"'
    - 'stdout[15] lost "FJORD PRINTER | OSLO | NO | 74.40"'
    - 'stdout[16] lost "FJORD BAKERY | OSLO | NO | 81.40"'
    - 'stdout[17] lost "FJORD LAUNDRY | OSLO | NO | 88.40"'
