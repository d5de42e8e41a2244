# Images for the workers and the Slack bot, and for the sandbox. Their settings come from the context mounted below ZONEWRIGHT_HOME.
FROM node:24.21.0-bookworm-slim AS workers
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

# Packages that the sandbox needs to create machines and networks. It obtains its other tools when it first starts.
FROM workers AS sandbox
USER root
RUN apt-get update && apt-get install -y --no-install-recommends ca-certificates debian-archive-keyring e2fsprogs gpg \
    iproute2 kmod mmdebstrap nftables procps python3-venv systemd-container util-linux && rm -rf /var/lib/apt/lists/*
CMD ["clients/cli/main.ts", "sandbox", "up", "--foreground"]
