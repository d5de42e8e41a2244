# Slack app manifest for a bot in Socket Mode, which needs no inbound connections. See docs/control-plane/slack.md.
# A manifest cannot create the app-level token: generate one with the scope connections:write under Basic Information.
display_information:
  name: zonewright
  description: Operations of Kubernetes zones
features:
  bot_user:
    display_name: zonewright
    always_online: true
  slash_commands:
    - command: /zonewright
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
  org_deploy_enabled: false
  socket_mode_enabled: true
  token_rotation_enabled: false
