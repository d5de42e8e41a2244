#!/bin/sh
set -eu
# The id is fixed, because the data volume's files outlive the image.
useradd --system --uid 900 --user-group --home-dir /srv/data/zonewright --shell /usr/sbin/nologin zonewright
chown -R zonewright: /opt/zonewright/code/cache
# The module ends with ".ts" if it comes from a checkout, and with ".js" if it comes from the package.
ln -s /opt/zonewright/code/clients/control-plane/instance/main.?s /opt/zonewright/main
ln -s /opt/zonewright/code/clients/control-plane/instance/take-over.?s /opt/zonewright/take-over
systemctl mask ssh.service ssh.socket
