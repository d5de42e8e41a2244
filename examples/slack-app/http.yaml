# Slack app manifest for a bot that receives requests over HTTPS. See docs/control-plane/slack.md.
# Replace zonewright.example.com with the public address of your bot, in both places.
display_information:
  name: zonewright
  description: Operations of Kubernetes zones
features:
  bot_user:
    display_name: zonewright
    always_online: true
  slash_commands:
    - command: /zonewright
      url: https://zonewright.example.com/slack/events
      description: Start and explain operations
      usage_hint: list | explain <operation> | help
      should_escape: false
oauth_config:
  scopes:
    bot:
      - commands # the slash command
      - chat:write # posts and updates the bot's messages
      - channels:history # finds them again after a restart, in a public channel
      - groups:history # the same in a private channel
      - channels:join # joins its channel, if that is public
      - usergroups:read # reads the members of the user groups in the policy file
settings:
  interactivity:
    is_enabled: true
    request_url: https://zonewright.example.com/slack/events
  org_deploy_enabled: false
  socket_mode_enabled: false
  token_rotation_enabled: false
