# The second job, for those who want it. The runner has runbook, jq, the store, the age key,
# and an SSH login with root or sudo on the control planes. So let only the protected branch use it,
# and never a pull request.
name: dry run

on:
  push:
    branches: [main]
  schedule:
    - cron: "17 6 * * *"

permissions:
  contents: read

jobs:
  dry-run:
    runs-on: self-hosted
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - run: ./dry-run.sh prod
        env:
          AWS_ACCESS_KEY_ID: ${{ secrets.AWS_ACCESS_KEY_ID }}  # the store's credentials; these two are for S3
          AWS_SECRET_ACCESS_KEY: ${{ secrets.AWS_SECRET_ACCESS_KEY }}
          RUNBOOK_AGE_IDENTITY: /etc/runbook/backup.key
          SLACK_WEBHOOK: ${{ secrets.SLACK_WEBHOOK }}
      - uses: actions/upload-artifact@v6
        if: always()
        continue-on-error: true  # this action refuses GitHub Enterprise Server and Gitea
        with:
          name: dry-run
          path: dry-run.json
