# Temporal with PostgreSQL, its UI and the workers of zonewright, split by privilege: only `workers-pki` needs the keys
# of the CAs. Give it AWS credentials of its own (PKI_AWS_ACCESS_KEY_ID); otherwise every worker can read those keys.
# Settings come from `.env` (see `.env.example`):  cp .env.example .env && docker compose up
#
# More workers: docker compose up --scale workers-workflows=3 --scale workers-aws=3
# The Slack bot as well (docs/slack.md): docker compose --profile slack up
# Operations, queues and backups for Prometheus (docs/monitoring.md): docker compose --profile monitoring up
# Only the sandbox, which has its own Temporal server, emulated AWS and workers, with the Temporal UI on port 8081:
#   docker compose up sandbox-ui
#   docker compose exec sandbox clients/cli/zonewright zone create examples/zone.yaml

name: zonewright

x-workers: &workers
  build: &build
    context: .
    target: workers
  image: zonewright-workers
  init: true
  restart: unless-stopped
  environment: &workers-environment
    ZONEWRIGHT_HOME: /etc/zonewright
    ZONEWRIGHT_CONTEXT: compose
    # A Prometheus in the same network can scrape every worker replica with:
    #   dns_sd_configs: [{ names: [workers-workflows, workers-aws, workers-pki, workers-keeper], type: A, port: 9464 }]
    ZONEWRIGHT_METRICS: 0.0.0.0:9464
    AWS_ACCESS_KEY_ID: ${AWS_ACCESS_KEY_ID}
    AWS_SECRET_ACCESS_KEY: ${AWS_SECRET_ACCESS_KEY}
    AWS_SESSION_TOKEN: ${AWS_SESSION_TOKEN:-}
  configs:
    - source: context
      target: /etc/zonewright/contexts/compose.yaml
  depends_on:
    search-attributes:
      condition: service_completed_successfully
  stop_grace_period: 30s

x-worker-health: &worker-health
  interval: 30s
  timeout: 10s
  retries: 3
  start_period: 60s

services:
  postgresql:
    image: postgres:16.10-bookworm
    restart: unless-stopped
    environment:
      POSTGRES_USER: temporal
      POSTGRES_PASSWORD: ${POSTGRES_PASSWORD}
    volumes:
      - postgresql:/var/lib/postgresql/data
    healthcheck:
      test: [CMD-SHELL, pg_isready --username temporal]
      interval: 5s
      timeout: 5s
      retries: 20

  temporal:
    image: temporalio/auto-setup:1.29.1
    restart: unless-stopped
    environment:
      DB: postgres12
      DB_PORT: 5432
      POSTGRES_SEEDS: postgresql
      POSTGRES_USER: temporal
      POSTGRES_PWD: ${POSTGRES_PASSWORD}
      DEFAULT_NAMESPACE: ${ZONEWRIGHT_NAMESPACE}
      DEFAULT_NAMESPACE_RETENTION: ${TEMPORAL_RETENTION:-30d}
    ports:
      - ${TEMPORAL_BIND:-127.0.0.1}:7233:7233
    depends_on:
      postgresql:
        condition: service_healthy
    healthcheck:
      test: [CMD-SHELL, 'temporal operator cluster health --address "$$(hostname -i):7233"']
      interval: 5s
      timeout: 5s
      retries: 40

  # Registers the search attributes. Registering one that exists changes nothing.
  search-attributes:
    image: temporalio/auto-setup:1.29.1
    restart: on-failure:10
    environment:
      TEMPORAL_ADDRESS: temporal:7233
      TEMPORAL_NAMESPACE: ${ZONEWRIGHT_NAMESPACE}
    entrypoint: [sh, -c]
    command:
      - >-
        temporal operator search-attribute create
        --name ZonewrightZone --type Keyword
        --name ZonewrightState --type Keyword
        --name ZonewrightOperation --type Keyword
        --name ZonewrightActor --type Keyword
    depends_on:
      temporal:
        condition: service_healthy

  ui:
    image: temporalio/ui:2.42.1
    restart: unless-stopped
    environment:
      TEMPORAL_ADDRESS: temporal:7233
      TEMPORAL_DEFAULT_NAMESPACE: ${ZONEWRIGHT_NAMESPACE}
    ports:
      - 127.0.0.1:${UI_PORT:-8080}:8080
    depends_on:
      temporal:
        condition: service_healthy
    healthcheck:
      test: [CMD-SHELL, wget --quiet --output-document - http://localhost:8080/healthz]
      interval: 10s
      timeout: 5s
      retries: 10

  workers-workflows:
    <<: *workers
    command: [workers/main.ts, --host, workflows]
    healthcheck:
      <<: *worker-health
      test: [CMD, node, workers/health.ts, workflows]

  workers-aws:
    <<: *workers
    command: [workers/main.ts, --host, aws]
    healthcheck:
      <<: *worker-health
      test: [CMD, node, workers/health.ts, aws]

  workers-pki:
    <<: *workers
    environment:
      <<: *workers-environment
      AWS_ACCESS_KEY_ID: ${PKI_AWS_ACCESS_KEY_ID:-${AWS_ACCESS_KEY_ID}}
      AWS_SECRET_ACCESS_KEY: ${PKI_AWS_SECRET_ACCESS_KEY:-${AWS_SECRET_ACCESS_KEY}}
    command: [workers/main.ts, --host, pki]
    healthcheck:
      <<: *worker-health
      test: [CMD, node, workers/health.ts, pki]

  # Grants zone locks. It is a separate process, so that lock requests never wait behind other activities.
  workers-keeper:
    <<: *workers
    command: [workers/main.ts, --host, keeper]
    healthcheck:
      <<: *worker-health
      test: [CMD, node, workers/health.ts, keeper]

  # Borders reach Temporal only through this proxy, each with its own client certificate.
  zone-proxy:
    <<: *workers
    command: [workers/zone-proxy.ts]
    ports:
      - ${ZONE_PROXY_BIND:-127.0.0.1}:7234:7234
    secrets: [zone-proxy-certificate, zone-proxy-key]
    healthcheck:
      <<: *worker-health
      test: [CMD, node, workers/health.ts, zone-proxy]

  # The bot only reads the zone store and images, to show plans. The workers make all changes.
  slack:
    <<: *workers
    profiles: [slack]
    environment:
      <<: *workers-environment
      AWS_ACCESS_KEY_ID: ${SLACK_AWS_ACCESS_KEY_ID:-${AWS_ACCESS_KEY_ID}}
      AWS_SECRET_ACCESS_KEY: ${SLACK_AWS_SECRET_ACCESS_KEY:-${AWS_SECRET_ACCESS_KEY}}
      SLACK_BOT_TOKEN_FILE: /run/secrets/slack-bot-token
      SLACK_SIGNING_SECRET_FILE: /run/secrets/slack-signing-secret
      # If set, the bot uses Socket Mode.
      SLACK_APP_TOKEN: ${SLACK_APP_TOKEN:-}
      SLACK_API_URL: ${SLACK_API_URL:-}
      ZONEWRIGHT_SLACK_POLICY: /etc/zonewright/slack.yaml
      ZONEWRIGHT_SLACK_PORT: 3000
    configs:
      - source: context
        target: /etc/zonewright/contexts/compose.yaml
      - source: slack-policy
        target: /etc/zonewright/slack.yaml
    volumes:
      - ${SLACK_FILES_DIR:-./examples}:/etc/zonewright/files:ro
    secrets: [slack-bot-token, slack-signing-secret]
    command: [clients/cli/main.ts, slack, serve]
    ports:
      - ${SLACK_BIND:-127.0.0.1}:3000:3000
    healthcheck:
      <<: *worker-health
      test:
        - CMD
        - node
        - --eval
        - "fetch('http://127.0.0.1:3000/healthz').then((r) => process.exit(r.ok ? 0 : 1), () => process.exit(1))"

  # On each scrape, lists operations in Temporal and backups in the zone store.
  metrics:
    <<: *workers
    profiles: [monitoring]
    command: [clients/cli/main.ts, metrics, serve, --listen, '0.0.0.0:9465']
    ports:
      - ${METRICS_BIND:-127.0.0.1}:9465:9465
    healthcheck:
      <<: *worker-health
      test:
        - CMD
        - node
        - --eval
        - "fetch('http://127.0.0.1:9465').then(() => process.exit(0), () => process.exit(1))"

  # Privileged, because it creates machines and networks. Only its Temporal UI is reachable from outside.
  sandbox:
    profiles: [sandbox]
    build:
      <<: *build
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

secrets:
  zone-proxy-certificate:
    file: ${ZONE_PROXY_CERTIFICATE_FILE:-./secrets/zone-proxy.crt}
  zone-proxy-key:
    file: ${ZONE_PROXY_KEY_FILE:-./secrets/zone-proxy.key}
  slack-bot-token:
    file: ${SLACK_BOT_TOKEN_FILE:-./secrets/slack-bot-token}
  slack-signing-secret:
    file: ${SLACK_SIGNING_SECRET_FILE:-./secrets/slack-signing-secret}

configs:
  slack-policy:
    file: ${SLACK_POLICY_FILE:-./examples/slack.yaml}
  context:
    content: |
      temporal:
        address: temporal:7233
        namespace: ${ZONEWRIGHT_NAMESPACE}
        plaintext: true
      zoneProxy:
        address: ${ZONE_PROXY_ADDRESS}
        listen: 0.0.0.0:7234
        certFile: /run/secrets/zone-proxy-certificate
        keyFile: /run/secrets/zone-proxy-key
      aws:
        region: ${AWS_REGION}
      store:
        bucket: ${ZONEWRIGHT_BUCKET}
      environment:
        name: ${ZONEWRIGHT_ENVIRONMENT}
        domain: ${ZONEWRIGHT_DOMAIN}

volumes:
  postgresql:
  sandbox:
  toolchain:
