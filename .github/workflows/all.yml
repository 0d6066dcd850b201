# Once a day, runs the tests with fixed seeds, and searches for new bugs. See CONTRIBUTING.md.
name: all

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  all:
    uses: ./.github/workflows/ci.yml
    with:
      command: tests/run.sh --all

  search:
    uses: ./.github/workflows/ci.yml
    with:
      command: tests/run.sh --search 120
