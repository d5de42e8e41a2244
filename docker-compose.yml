# Without `.env`: a demo that needs no AWS account, and ends with a stuck roll in the Temporal UI (docs/start/sandbox.md#with-docker-compose).
#
#   docker compose up
#
# With `.env`: zonewright's control plane, which is Temporal with PostgreSQL and its UI, one container for each worker role, and
# the zone proxy. Settings come from `.env` and from your context. The manual is docs/control-plane/running.md#docker-compose.
#
#   cp .env.example .env    # and fill it in
#   docker compose up --build --detach
#
# Only the sandbox, which has its own Temporal server, emulated AWS and workers, with the Temporal UI on port 8081:
#   docker compose up sandbox-ui
#   docker compose exec sandbox clients/cli/zonewright zone create examples/zone.yaml

name: zonewright

# Keeps a service of the control plane from starting without settings.
x-control-plane: &control-plane
  file: workers/compose/switch.yml
  service: control-plane${POSTGRES_PASSWORD+-with-settings}

# Each release has its own tag, so building a new one keeps the image that a rollback needs.
x-image: &image
  image: zonewright-workers:0.8.0
  pull_policy: never

# Each server mounts only its own volume, which "configure" fills with a context, an AWS key and the files that it needs.
x-server: &server
  <<: *image
  init: true
  restart: unless-stopped
  environment: &server-environment
    ZONEWRIGHT_HOME: /config
    ZONEWRIGHT_CONTEXT: compose
    # A Prometheus in the same network can scrape every worker replica with:
    #   dns_sd_configs: [{ names: [workers-workflows, workers-aws, workers-pki, workers-keeper], type: A, port: 9464 }]
    ZONEWRIGHT_METRICS: 0.0.0.0:9464
    AWS_SHARED_CREDENTIALS_FILE: /config/files/aws-credentials
    # A service without a key must not fall back to the host's instance profile.
    AWS_EC2_METADATA_DISABLED: 'true'
  depends_on:
    temporal-namespace:
      condition: service_completed_successfully
  stop_grace_period: 30s

# With the short syntax, Docker would create a mistyped path as a folder that belongs to root.
x-host-path: &host-path
  type: bind
  read_only: true
  bind:
    create_host_path: false

x-server-health: &server-health
  interval: 30s
  timeout: 10s
  retries: 3
  start_period: 60s

services:
  # The light demo, with its own Temporal and UI. It builds no image, and shares no volume, network or port with the control plane.
  demo:
    extends:
      file: workers/compose/switch.yml
      service: demo${POSTGRES_PASSWORD+-with-settings}
    image: node:26.15.1-bookworm-slim
    init: true
    command: [node, /src/bin/container-demo.mjs, --compose]
    volumes:
      - .:/src:ro
      - demo-cache:/root/.cache
    # On a network of the project, a second "up" under Podman 4.3 would recreate the container, and so replay the demo.
    network_mode: bridge
    # The links that the demo prints have this port.
    ports:
      - 127.0.0.1:22602:8233
    healthcheck:
      test:
        - CMD
        - node
        - --eval
        - "fs.accessSync('/tmp/demo/ready'); fetch('http://127.0.0.1:8233').then((r) => process.exit(r.ok ? 0 : 1), () => process.exit(1))"
      interval: 10s
      timeout: 10s
      retries: 3
      # The first start downloads the tools.
      start_period: 40m
    stop_grace_period: 10s

  # The only service that builds the image, and the only one that sees all secrets.
  configure:
    <<: *image
    extends: *control-plane
    build:
      context: .
      target: workers
    command: [workers/compose/configure.ts]
    user: root
    network_mode: none
    environment:
      CONTEXT_NAME: ${CONTEXT_NAME:-}
      TEMPORAL_PORT: ${TEMPORAL_PORT:-7233}
      ZONE_PROXY_PORT: ${ZONE_PROXY_PORT:-7234}
      # A variable without a value is passed on from .env.
      CONTEXT_HOME:
      ZONE_PROXY_CERTIFICATE_FILE:
      ZONE_PROXY_KEY_FILE:
      SLACK_BOT_TOKEN_FILE:
      SLACK_SIGNING_SECRET_FILE:
      WORKFLOWS_AWS_ACCESS_KEY_ID:
      WORKFLOWS_AWS_SECRET_ACCESS_KEY:
      WORKFLOWS_AWS_SESSION_TOKEN:
      CLOUD_AWS_ACCESS_KEY_ID:
      CLOUD_AWS_SECRET_ACCESS_KEY:
      CLOUD_AWS_SESSION_TOKEN:
      PKI_AWS_ACCESS_KEY_ID:
      PKI_AWS_SECRET_ACCESS_KEY:
      PKI_AWS_SESSION_TOKEN:
      KEEPER_AWS_ACCESS_KEY_ID:
      KEEPER_AWS_SECRET_ACCESS_KEY:
      KEEPER_AWS_SESSION_TOKEN:
      ZONE_PROXY_AWS_ACCESS_KEY_ID:
      ZONE_PROXY_AWS_SECRET_ACCESS_KEY:
      ZONE_PROXY_AWS_SESSION_TOKEN:
      SLACK_AWS_ACCESS_KEY_ID:
      SLACK_AWS_SECRET_ACCESS_KEY:
      SLACK_AWS_SESSION_TOKEN:
      METRICS_AWS_ACCESS_KEY_ID:
      METRICS_AWS_SECRET_ACCESS_KEY:
      METRICS_AWS_SESSION_TOKEN:
    volumes:
      - .:/host/project:ro
      - { <<: *host-path, source: '${CONTEXT_HOME:-/dev/null}', target: /host/CONTEXT_HOME }
      - {
          <<: *host-path,
          source: '${ZONE_PROXY_CERTIFICATE_FILE:-/dev/null}',
          target: /host/ZONE_PROXY_CERTIFICATE_FILE,
        }
      - { <<: *host-path, source: '${ZONE_PROXY_KEY_FILE:-/dev/null}', target: /host/ZONE_PROXY_KEY_FILE }
      - { <<: *host-path, source: '${SLACK_BOT_TOKEN_FILE:-/dev/null}', target: /host/SLACK_BOT_TOKEN_FILE }
      - {
          <<: *host-path,
          source: '${SLACK_SIGNING_SECRET_FILE:-/dev/null}',
          target: /host/SLACK_SIGNING_SECRET_FILE,
        }
      - config-workflows:/volumes/workflows
      - config-aws:/volumes/aws
      - config-pki:/volumes/pki
      - config-keeper:/volumes/keeper
      - config-zone-proxy:/volumes/zone-proxy
      - config-slack:/volumes/slack
      - config-metrics:/volumes/metrics
      - config-ui:/volumes/ui

  postgresql:
    extends: *control-plane
    image: postgres:16.10-bookworm
    # Without a password, a new database exits with an error that a restart cannot cure.
    restart: ${POSTGRES_PASSWORD:+unless-stopped}
    environment:
      POSTGRES_USER: temporal
      POSTGRES_PASSWORD: ${POSTGRES_PASSWORD:-}
    volumes:
      - postgresql:/var/lib/postgresql/data
    healthcheck:
      # Over TCP, because the server that initializes a new database listens on its socket only.
      test: [CMD-SHELL, pg_isready --host 127.0.0.1 --username temporal]
      interval: 5s
      timeout: 5s
      retries: 20

  # Creates Temporal's databases, or upgrades their schemas. Each step skips what is already done.
  temporal-schema:
    extends: *control-plane
    image: temporalio/admin-tools:1.30.1
    environment:
      SQL_PLUGIN: postgres12
      SQL_HOST: postgresql
      SQL_PORT: 5432
      SQL_USER: temporal
      SQL_PASSWORD: ${POSTGRES_PASSWORD:-}
    entrypoint: [sh, -ec]
    command:
      - |
        temporal-sql-tool --db temporal create
        temporal-sql-tool --db temporal setup-schema -v 0.0
        temporal-sql-tool --db temporal update-schema --schema-name postgresql/v12/temporal
        temporal-sql-tool --db temporal_visibility create
        temporal-sql-tool --db temporal_visibility setup-schema -v 0.0
        temporal-sql-tool --db temporal_visibility update-schema --schema-name postgresql/v12/visibility
    depends_on:
      postgresql:
        condition: service_healthy

  # Temporal must run each minor version in turn: raise this image and admin-tools by at most one in a release.
  temporal:
    extends: *control-plane
    image: temporalio/server:1.30.1
    restart: unless-stopped
    environment:
      DB: postgres12
      DB_PORT: 5432
      POSTGRES_SEEDS: postgresql
      POSTGRES_USER: temporal
      POSTGRES_PWD: ${POSTGRES_PASSWORD:-}
      BIND_ON_IP: 0.0.0.0
      # Cannot change once the database exists.
      NUM_HISTORY_SHARDS: 4
      DYNAMIC_CONFIG_FILE_PATH: /etc/temporal/dynamic-config.yaml
    configs:
      - source: temporal-dynamic-config
        target: /etc/temporal/dynamic-config.yaml
    ports:
      - ${TEMPORAL_BIND:-127.0.0.1}:${TEMPORAL_PORT:-7233}:7233
    depends_on:
      temporal-schema:
        condition: service_completed_successfully
    healthcheck:
      test: [CMD, nc, -z, 127.0.0.1, '7233']
      interval: 5s
      timeout: 5s
      retries: 40

  # Registers the context's namespace and the search attributes. Temporal opens its port before it answers, so this retries.
  temporal-namespace:
    <<: *image
    extends: *control-plane
    restart: on-failure:10
    environment: *server-environment
    command: [clients/cli/main.ts, temporal, setup, --retention, '${TEMPORAL_RETENTION:-30d}']
    volumes: ['config-workflows:/config:ro']
    depends_on:
      configure:
        condition: service_completed_successfully
      temporal:
        condition: service_healthy

  ui:
    extends: *control-plane
    image: temporalio/ui:2.42.1
    restart: unless-stopped
    environment:
      TEMPORAL_ADDRESS: temporal:7233
    # The image's own entrypoint, with the context's namespace, which Compose cannot read.
    entrypoint: [sh, -c, 'TEMPORAL_DEFAULT_NAMESPACE=$$(cat /config/namespace) exec ./start-ui-server.sh']
    volumes: ['config-ui:/config:ro']
    ports:
      - 127.0.0.1:${UI_PORT:-8080}:8080
    depends_on:
      configure:
        condition: service_completed_successfully
        required: false
      temporal:
        condition: service_healthy
    healthcheck:
      test: [CMD-SHELL, wget --quiet --output-document - http://localhost:8080/healthz]
      interval: 10s
      timeout: 5s
      retries: 10

  workers-workflows:
    <<: *server
    extends: *control-plane
    command: [workers/main.ts, --host, workflows]
    volumes: ['config-workflows:/config:ro']
    healthcheck:
      <<: *server-health
      test: [CMD, node, workers/health.ts, workflows]

  workers-aws:
    <<: *server
    extends: *control-plane
    command: [workers/main.ts, --host, aws]
    environment:
      <<: *server-environment
      # With several zones, add one variable for each, such as ZONEWRIGHT_BACKUP_PING_URL_ZONE03.
      ZONEWRIGHT_BACKUP_PING_URL: ${ZONEWRIGHT_BACKUP_PING_URL:-}
    volumes: ['config-aws:/config:ro']
    healthcheck:
      <<: *server-health
      test: [CMD, node, workers/health.ts, aws]

  workers-pki:
    <<: *server
    extends: *control-plane
    command: [workers/main.ts, --host, pki]
    volumes: ['config-pki:/config:ro']
    healthcheck:
      <<: *server-health
      test: [CMD, node, workers/health.ts, pki]

  # Grants zone locks. It is a separate process, so that lock requests never wait behind other activities.
  workers-keeper:
    <<: *server
    extends: *control-plane
    command: [workers/main.ts, --host, keeper]
    volumes: ['config-keeper:/config:ro']
    healthcheck:
      <<: *server-health
      test: [CMD, node, workers/health.ts, keeper]

  # Borders reach Temporal only through this proxy, each with its own client certificate.
  zone-proxy:
    <<: *server
    extends: *control-plane
    command: [workers/zone-proxy.ts]
    # Writable, because a proxy with its own CA renews its certificate.
    volumes: ['config-zone-proxy:/config']
    ports:
      - ${ZONE_PROXY_BIND:-127.0.0.1}:${ZONE_PROXY_PORT:-7234}:7234
    healthcheck:
      <<: *server-health
      test: [CMD, node, workers/health.ts, zone-proxy]

  # The bot only reads the zone store and images, to show plans. The workers make all changes.
  slack:
    <<: *server
    profiles: [slack]
    environment:
      <<: *server-environment
      SLACK_BOT_TOKEN_FILE: /config/files/slack-bot-token
      SLACK_SIGNING_SECRET_FILE: /config/files/slack-signing-secret
      # If set, the bot uses Socket Mode.
      SLACK_APP_TOKEN: ${SLACK_APP_TOKEN:-}
      SLACK_API_URL: ${SLACK_API_URL:-}
      ZONEWRIGHT_SLACK_POLICY: /etc/zonewright/slack.yaml
      ZONEWRIGHT_SLACK_PORT: 3000
    configs:
      - source: slack-policy
        target: /etc/zonewright/slack.yaml
    volumes:
      - config-slack:/config:ro
      - ${SLACK_FILES_DIR:-./examples}:/etc/zonewright/files:ro
    command: [clients/cli/main.ts, slack, serve]
    ports:
      - ${SLACK_BIND:-127.0.0.1}:3000:3000
    healthcheck:
      <<: *server-health
      test:
        - CMD
        - node
        - --eval
        - "fetch('http://127.0.0.1:3000/healthz').then((r) => process.exit(r.ok ? 0 : 1), () => process.exit(1))"

  # On each scrape, lists operations in Temporal and backups in the zone store.
  metrics:
    <<: *server
    profiles: [monitoring]
    command: [clients/cli/main.ts, metrics, serve, --listen, '0.0.0.0:9465']
    volumes: ['config-metrics:/config:ro']
    ports:
      - ${METRICS_BIND:-127.0.0.1}:9465:9465
    healthcheck:
      <<: *server-health
      test:
        - CMD
        - node
        - --eval
        - "fetch('http://127.0.0.1:9465').then(() => process.exit(0), () => process.exit(1))"

  # Privileged, because it creates machines and networks. Only its Temporal UI is reachable from outside.
  sandbox:
    profiles: [sandbox]
    build:
      context: .
      target: sandbox
    image: zonewright-sandbox
    init: true
    privileged: true
    environment:
      ZONEWRIGHT_SANDBOX_HOME: /var/lib/zonewright
      ZONEWRIGHT_CACHE: /var/cache/zonewright
    command: [clients/cli/main.ts, sandbox, up, --base-port, '21000', --foreground]
    # A volume, because the machines' overlay file systems cannot be mounted on the container's own.
    volumes:
      - sandbox:/var/lib/zonewright
      - toolchain:/var/cache/zonewright
    ports:
      - 127.0.0.1:${SANDBOX_UI_PORT:-8081}:8080
    healthcheck:
      test:
        [
          CMD,
          node,
          --eval,
          "fetch('http://127.0.0.1:21002').then((r) => process.exit(r.ok ? 0 : 1), () => process.exit(1))",
        ]
      interval: 10s
      timeout: 5s
      retries: 3
      # The first start builds the toolchain.
      start_period: 40m
    stop_grace_period: 2m

  # Shares the sandbox's network namespace, because its Temporal server listens on loopback only.
  sandbox-ui:
    profiles: [sandbox]
    image: temporalio/ui:2.42.1
    restart: unless-stopped
    network_mode: service:sandbox
    environment:
      TEMPORAL_ADDRESS: 127.0.0.1:21001
      TEMPORAL_DEFAULT_NAMESPACE: dev
    depends_on:
      sandbox:
        condition: service_healthy
    healthcheck:
      test: [CMD-SHELL, wget --quiet --output-document - http://localhost:8080/healthz]
      interval: 10s
      timeout: 5s
      retries: 10

configs:
  slack-policy:
    file: ${SLACK_POLICY_FILE:-./examples/slack.yaml}
  # The server needs this file, and zonewright needs no setting in it.
  temporal-dynamic-config:
    content: '{}'

volumes:
  demo-cache:
  postgresql:
  config-workflows:
  config-aws:
  config-pki:
  config-keeper:
  config-zone-proxy:
  config-slack:
  config-metrics:
  config-ui:
  sandbox:
  toolchain:
