# Stand-ins for the base images of the Dockerfile and docker-compose.yml. Each has the users, paths and variables of the
# published image that those files rely on. The programs are mounted below /tools during the build.
FROM localhost/slim-root AS node
ENV PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
# While the Dockerfile is built, the host's extra CA certificates are mounted at this path. npm ignores a missing file.
ENV NPM_CONFIG_CAFILE=/tools/extra-ca.crt NPM_CONFIG_PREFER_OFFLINE=true NPM_CONFIG_UPDATE_NOTIFIER=false
# As the sandbox's workers have them: the emulated AWS is consistent within two seconds.
ENV ZONEWRIGHT_CONSISTENCY_WINDOW_MS=2000 ZONEWRIGHT_POLL_MS=500
RUN useradd --uid 1000 --create-home node \
    && cp /tools/node /usr/local/bin/node \
    && cp -r /tools/npm /usr/local/lib/npm \
    && ln -s ../lib/npm/bin/npm-cli.js /usr/local/bin/npm

FROM localhost/slim-root AS postgres
# conda's programs only work at the path at which they were installed.
ARG PREFIX
ENV PATH=$PREFIX/bin:/usr/sbin:/usr/bin:/sbin:/bin PGDATA=/var/lib/postgresql/data
RUN useradd --uid 999 postgres && chmod a+x /root && mkdir -p "$PREFIX" && cp -a /tools/postgresql/. "$PREFIX"
COPY postgres-entrypoint.sh /
STOPSIGNAL SIGINT
CMD ["sh", "/postgres-entrypoint.sh"]

# Stands in for both temporalio/server and temporalio/admin-tools.
FROM localhost/slim-root AS temporal
ENV PATH=/usr/local/bin:/usr/bin:/bin TEMPORAL_VERSION_CHECK_DISABLED=1
RUN /usr/sbin/useradd --uid 1000 temporal && cp /tools/temporal-server /tools/temporal-sql-tool /usr/local/bin/
WORKDIR /etc/temporal
USER temporal
CMD ["sh", "-c", "TEMPORAL_BROADCAST_ADDRESS=$(hostname -i) exec temporal-server start"]

FROM localhost/slim-root AS ui
ENV PATH=/usr/local/bin:/usr/bin:/bin
WORKDIR /home/ui-server
RUN cp -r /tools/ui/. . && chmod -R a+rX . && mv wget /usr/local/bin/
ENTRYPOINT ["./start-ui-server.sh"]
