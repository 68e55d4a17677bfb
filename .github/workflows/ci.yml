# Pushes and pull requests run .ci/run. The weekly run has one job for each part of make release-check, and one
# for the current release of Go.
name: CI

on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: "17 3 * * 0"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  plan:
    runs-on: ubuntu-24.04
    outputs:
      commands: ${{ steps.list.outputs.commands }}
    steps:
      - uses: actions/checkout@v5
      - id: list
        run: |
          case $GITHUB_EVENT_NAME in
            push | pull_request) commands='[".ci/run"]' ;;
            *) commands=$(make --silent release-parts | jq -Rc 'split(" ") | map("make release-check PARTS=" + .)') ;;
          esac
          echo "commands=$commands" >>"$GITHUB_OUTPUT"

  check:
    name: ${{ matrix.command }}
    needs: plan
    strategy:
      fail-fast: false
      matrix:
        command: ${{ fromJSON(needs.plan.outputs.commands) }}
    runs-on: ubuntu-24.04
    timeout-minutes: 300
    # The scripts install Debian packages and mount file systems. The init process reaps the servers that tests kill.
    container:
      image: golang:1.26-bookworm
      options: --privileged --init
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # the upgrade tests build earlier releases
      - run: |
          git config --global --add safe.directory "$GITHUB_WORKSPACE"
          .ci/apt-install bzip2 procps
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - run: ${{ matrix.command }}

  stable-go:
    if: github.event_name == 'schedule' || github.event_name == 'workflow_dispatch'
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v5
      - uses: actions/setup-go@v6
        with:
          go-version: stable
          cache: false
      - run: make newest-go NEWEST_GO=local
