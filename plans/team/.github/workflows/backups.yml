# Fails if a cluster's newest backup is too old. The runner needs runbook, and may list and read the stores.
# It needs no login on the control planes, and no key.
name: backups

on:
  push:
    branches: [main]
  schedule:
    - cron: "7 6 * * *"

permissions:
  contents: read

jobs:
  backups:
    runs-on: self-hosted
    timeout-minutes: 10
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - name: Can we restore?
        env:
          AWS_ACCESS_KEY_ID: ${{ secrets.AWS_ACCESS_KEY_ID }}  # the store's credentials; these two are for S3
          AWS_SECRET_ACCESS_KEY: ${{ secrets.AWS_SECRET_ACCESS_KEY }}
          MAX_AGE: 1h  # without log shipping, a little more than the time between snapshots, such as 7h
        run: |
          code=0
          for plan in */restore.yaml; do
            runbook snapshot list "$plan" --max-age "$MAX_AGE" || code=$?
          done
          exit "$code"
