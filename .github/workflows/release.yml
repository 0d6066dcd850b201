# For each tag v*, attaches the download to a GitHub release. See provisioning/PUBLISHING.md.
name: release

on:
  push:
    tags: ["v*"]
  workflow_dispatch:

permissions:
  contents: read

concurrency: release

jobs:
  all:
    uses: ./.github/workflows/ci.yml
    with:
      command: tests/run.sh --all

  download:
    runs-on: ubuntu-24.04
    container:
      image: debian:13
      options: --privileged # the builds and the test install a Debian in a chroot
    steps:
      - run: apt-get update && apt-get install -y --no-install-recommends git ca-certificates
      - uses: actions/checkout@v6
      - run: provisioning/download.sh
      - run: |
          for release in 12 13; do
            for architecture in arm64 armhf; do
              tests/arm/install build/covey-*.zip "$release" "$architecture"
            done
          done
      - run: provisioning/package.sh --release 12 --release 13 --arch amd64 --output build/download/packages
        if: vars.APT_REPOSITORY == 'true'
      - uses: actions/upload-artifact@v7
        with:
          name: download
          path: |
            build/covey-*.zip
            build/download/packages/*.deb
          if-no-files-found: error

  release:
    needs: [all, download]
    if: github.ref_type == 'tag'
    runs-on: ubuntu-24.04
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v7
        with:
          name: download
      # A release that was made on GitHub's page exists already.
      - run: |
          if gh release view "$TAG" >/dev/null 2>&1; then
            gh release upload "$TAG" --clobber covey-*.zip
          else
            gh release create "$TAG" --verify-tag --title "Covey $TAG" \
              --notes "Unpack the ZIP file of Covey, and follow its README.md." covey-*.zip
          fi
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
          TAG: ${{ github.ref_name }}

  apt-repository:
    needs: [all, download]
    if: vars.APT_REPOSITORY == 'true'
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
          name: download
          path: build
      - id: pages
        uses: actions/configure-pages@v6
      - run: |
          mv build/download/packages build/packages
          gpg --batch --import <<<"$SIGNING_KEY"
          provisioning/release.sh --url "$URL" build/repository
        env:
          SIGNING_KEY: ${{ secrets.APT_SIGNING_KEY }}
          URL: ${{ steps.pages.outputs.base_url }}
      - uses: actions/upload-pages-artifact@v5
        with:
          path: build/repository
      - uses: actions/deploy-pages@v5
