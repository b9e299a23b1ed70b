# SPDX-License-Identifier: Apache-2.0
#
# Builds the files of a release for a tag, and attaches them to a draft. tools/release.sh does the work.
name: Release
on:
  push:
    tags: ["v*"]
permissions:
  contents: read

jobs:
  packages:
    strategy:
      matrix:
        include:
          - {runner: ubuntu-24.04, parts: packages manual}
          - {runner: ubuntu-24.04-arm, parts: packages}
    runs-on: ${{ matrix.runner }}
    container: buildpack-deps:bookworm-scm  # the oldest Debian on which the packages must run
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0
      - uses: ./.github/actions/toolchain
      - run: tools/release.sh tag ${{ matrix.parts }}
      - uses: actions/upload-artifact@v7
        with:
          name: packages-${{ matrix.runner }}
          path: build/dist

  image:
    needs: packages
    strategy:
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
    runs-on: ${{ matrix.runner }}
    steps:
      - uses: actions/checkout@v7
      - uses: actions/download-artifact@v8
        with:
          name: packages-${{ matrix.runner }}
          path: build/dist
      - run: tools/release.sh image
      - uses: actions/upload-artifact@v7
        with:
          name: image-${{ matrix.runner }}
          path: build/dist/zraft-image-*

  draft:
    needs: image
    runs-on: ubuntu-24.04
    permissions:
      contents: write
    steps:
      - uses: actions/checkout@v7
      # One after the other, because both have etcd-server, which is for all processors.
      - uses: actions/download-artifact@v8
        with: {pattern: "*-arm", merge-multiple: true, path: build/dist}
      - uses: actions/download-artifact@v8
        with: {pattern: "*-24.04", merge-multiple: true, path: build/dist}
      - run: tools/release.sh checksums draft
        env:
          GH_TOKEN: ${{ github.token }}
