# SPDX-License-Identifier: Apache-2.0
#
# Runs .ci/run for each change, and each of its long steps every night.
name: CI
on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:
permissions:
  contents: read
concurrency:
  group: ${{ github.event_name }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  plan:
    runs-on: ubuntu-24.04
    outputs:
      steps: ${{ steps.long.outputs.steps || '[""]' }}  # without a name, .ci/run runs the usual steps
    steps:
      - uses: actions/checkout@v7
      - id: long
        if: github.event_name == 'schedule' || github.event_name == 'workflow_dispatch'
        run: echo "steps=$(.ci/run --long)" >>"$GITHUB_OUTPUT"

  run:
    name: .ci/run ${{ matrix.step }}
    needs: plan
    strategy:
      fail-fast: false
      matrix:
        step: ${{ fromJSON(needs.plan.outputs.steps) }}
    runs-on: ubuntu-24.04
    timeout-minutes: 180
    # Debian 12 with git. The tests use io_uring, namespaces and mounts, and leave orphans that init must collect.
    container:
      image: buildpack-deps:bookworm-scm
      options: --privileged --init
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0  # the tests need the commits of earlier releases
          persist-credentials: false
      - uses: ./.github/actions/toolchain
      - run: .ci/run ${{ matrix.step }}
