# Publishes an apt repository on GitHub Pages for each tag v*. See provisioning/PUBLISHING.md.
name: release

on:
  push:
    tags: ["v*"]
  workflow_dispatch:

permissions:
  contents: read

concurrency: release

jobs:
  ci:
    uses: ./.github/workflows/ci.yml

  all:
    uses: ./.github/workflows/all.yml

  package:
    runs-on: ubuntu-24.04
    container:
      image: debian:13
      options: --privileged # package.sh installs a Debian in a chroot
    strategy:
      matrix:
        release: [12, 13]
        arch: [arm64, amd64]
    steps:
      - run: apt-get update && apt-get install -y --no-install-recommends git ca-certificates
      - uses: actions/checkout@v6
      - run: provisioning/package.sh --release ${{ matrix.release }} --arch ${{ matrix.arch }}
      - uses: actions/upload-artifact@v7
        with:
          name: packages-${{ matrix.release }}-${{ matrix.arch }}
          path: build/packages/*.deb
          if-no-files-found: error

  publish:
    needs: [ci, all, package]
    runs-on: ubuntu-24.04
    permissions:
      contents: read
      pages: write
      id-token: write
    environment: github-pages
    steps:
      - uses: actions/checkout@v6
      - uses: actions/download-artifact@v7
        with:
          pattern: packages-*
          merge-multiple: true
          path: build/packages
      - id: pages
        uses: actions/configure-pages@v6
      - run: |
          gpg --batch --import <<<"$SIGNING_KEY"
          provisioning/release.sh --url "$URL" build/repository
        env:
          SIGNING_KEY: ${{ secrets.APT_SIGNING_KEY }}
          URL: ${{ steps.pages.outputs.base_url }}
      - uses: actions/upload-pages-artifact@v5
        with:
          path: build/repository
      - uses: actions/deploy-pages@v5
