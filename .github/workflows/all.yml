# Runs every test once a day, with new seeds and the fuzzers. See CONTRIBUTING.md.
name: all

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:
  workflow_call:

permissions:
  contents: read

jobs:
  all:
    uses: ./.github/workflows/ci.yml
    with:
      command: tests/run.sh --all
