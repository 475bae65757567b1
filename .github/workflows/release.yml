# For a tag with a version, build the release's files, and attach them with their checksums.
# This workflow has not run on GitHub yet.
name: release

on:
  push:
    tags: ["v[0-9]*", "[0-9]*"]

permissions:
  contents: write

jobs:
  dist:
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-python@v6
        with:
          python-version: "3.15"
      - uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
      - run: make dist
      - name: Check that the files are complete, and of the tag's version
        working-directory: dist
        run: |
          ls runbook runbook-arm64 "etcd_runbook-${GITHUB_REF_NAME#v}.tar.gz"
          sha256sum --check SHA256SUMS
      - name: Attach them to the release
        env:
          GH_TOKEN: ${{ github.token }}
        run: |
          if gh release view "$GITHUB_REF_NAME" > /dev/null 2>&1; then
            gh release upload "$GITHUB_REF_NAME" dist/*
          else
            gh release create "$GITHUB_REF_NAME" dist/* --verify-tag --notes "Before you upgrade, read CHANGELOG.md."
          fi
