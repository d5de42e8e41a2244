# yaml-language-server: $schema=../schema/notify.schema.json
# Notification receivers (docs/operate/monitoring.md#notifications). Copy this file and replace the placeholder receivers.
receivers:
  on-call:
    webhook: { url: 'https://on-call.example.com/zonewright', secret: ON_CALL_SECRET }
    events: [question, failed, no-worker]
  team: # all events, but only during the day
    slack: { secret: TEAM_SLACK_URL }
    events: [blocked, question, failed, done, no-worker, maintenance]
    quietHours: { from: '19:00', to: '08:00', timeZone: Europe/Berlin }
  images:
    command: [/usr/local/bin/announce-image, --channel, builds]
    events: [done, failed]
    types: [BakeAmi]
