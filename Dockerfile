# Images for the workers and the Slack bot, for one-shot backups and for the sandbox. Their settings come from the context mounted below ZONEWRIGHT_HOME.
FROM node:26.15.1-bookworm-slim AS workers
WORKDIR /app
COPY package.json package-lock.json .npmrc ./
# The image runs the TypeScript sources, so it does not need the build that "prepare" starts.
RUN npm ci --omit=dev --ignore-scripts
COPY . .
ENV NODE_ENV=production ZONEWRIGHT_CACHE=/app/.cache
RUN install -d -o node -g node /app/.cache
USER node
RUN node workers/bundle.ts
ENTRYPOINT ["node"]
CMD ["workers/main.ts"]

# Backs up an attached cluster with one command, as in the CronJob of "etcd attach --cron-job". It downloads nothing when it runs.
FROM workers AS backup
USER root
RUN for tool in temporal etcd etcdutl; do \
      path=$(ZONEWRIGHT_CACHE=/tmp/cache node clients/cli/main.ts toolchain install $tool | awk 'END { print $2 }') \
      && install -m 755 "$path" /usr/local/bin/$tool || exit 1; \
    done && rm -rf /tmp/cache
ENV ZONEWRIGHT_ONE_SHOT=1 ZONEWRIGHT_TEMPORAL=/usr/local/bin/temporal ZONEWRIGHT_ETCD=/usr/local/bin/etcd \
    ZONEWRIGHT_ETCDUTL=/usr/local/bin/etcdutl
USER node
ENTRYPOINT ["node", "/app/clients/cli/main.ts"]
CMD ["--help"]

# The sandbox needs Python for its AWS emulator, and packages to create machines and networks. It obtains its other tools when it first starts.
FROM python:3.15-slim-bookworm AS sandbox
RUN apt-get update && apt-get install -y --no-install-recommends ca-certificates debian-archive-keyring e2fsprogs gpg \
    iproute2 kmod libatomic1 mmdebstrap nftables procps systemd-container util-linux && rm -rf /var/lib/apt/lists/*
COPY --from=workers /usr/local /usr/local
COPY --from=workers /app /app
WORKDIR /app
ENV NODE_ENV=production ZONEWRIGHT_CACHE=/app/.cache
ENTRYPOINT ["node"]
CMD ["clients/cli/main.ts", "sandbox", "up", "--foreground"]
