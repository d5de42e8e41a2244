# yaml-language-server: $schema=../schema/slack-policy.schema.json
# Permissions of Slack users and groups (docs/slack.md). Copy this file and replace the placeholder ids.
channel: C000EXAMPLE
rules:
  - groups: [S000PLATFORM]
    start: ['*']
    decide: ['*']
  - users: [U000ONCALL]
    decide: ['*']
