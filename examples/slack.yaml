# yaml-language-server: $schema=../schema/slack-policy.schema.json
# Permissions of Slack users and groups (docs/control-plane/slack.md). Copy this file and replace the placeholder ids.
channel: C000EXAMPLE
# The user group to mention when an operation asks a question, makes no progress or fails.
# mention: S000PLATFORM
# The folder with the zone files, services files and recipes that commands may name.
# files: /etc/zonewright/files
rules:
  - groups: [S000PLATFORM]
    start: ['*']
    # Also allow destroying zones, restoring etcd and the other destructive commands.
    # allowDestructive: true
    decide: ['*']
  - users: [U000ONCALL]
    decide: ['*']
