#!/bin/sh
# Last step of the bake, run as root in the unpacked archive.
set -eu

# Install the agents' units and users. Only the join agent is enabled; it starts the others once the machine knows its role.
agents=/usr/local/lib/zonewright/agents
install -m 0644 "$agents"/units/* /etc/systemd/system/
install -m 0644 "$agents/users.conf" /usr/lib/sysusers.d/zonewright-agents.conf
systemd-sysusers
systemctl daemon-reload
systemctl enable zonewright-join.service

# The join agent starts containerd on worker nodes only, with the configuration that it writes.
systemctl disable containerd.service haproxy.service
systemctl stop containerd.service haproxy.service
/usr/local/lib/zonewright/container-runtime /usr/share/zonewright/container-runtime.txt

# The join agent starts a separate SSH server, which authenticates users by certificates from the zone's CA.
systemctl mask ssh.service ssh.socket

# Nodes are updated by replacing them. An unattended upgrade would restart containerd.
systemctl mask apt-daily.timer apt-daily-upgrade.timer unattended-upgrades.service

install -d -m 0755 /usr/share/zonewright/images /etc/kubernetes/pki /etc/cni/net.d /var/lib/zonewright

# Build container images of one static binary each, in `docker save` format, so that pods can start without a registry.
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
reproducible='--sort=name --mtime=@0 --owner=0 --group=0 --numeric-owner'

# pack NAME FOLDER COMMAND [TAG]: writes an archive of zonewright.dev/NAME:TAG to /usr/share/zonewright/images. Default tag: 1.
pack() {
  tar $reproducible -C "$work/$2" -cf "$work/layer.tar" .
  diff=$(sha256sum "$work/layer.tar" | cut -d' ' -f1)
  cat > "$work/config.json" <<JSON
{"architecture":"$(dpkg --print-architecture)","os":"linux","created":"1970-01-01T00:00:00Z","config":{"Env":["PATH=/bin"],$3},"rootfs":{"type":"layers","diff_ids":["sha256:$diff"]}}
JSON
  cat > "$work/manifest.json" <<JSON
[{"Config":"config.json","RepoTags":["zonewright.dev/$1:${4:-1}"],"Layers":["layer.tar"]}]
JSON
  tar $reproducible -C "$work" -cf "/usr/share/zonewright/images/$1${4:+-$4}.tar" config.json layer.tar manifest.json
}

install -d "$work/busybox/bin" "$work/busybox/etc" "$work/busybox/www"
# Services run as the unprivileged user "nobody" by default, and need a writable /tmp.
install -d -m 1777 "$work/busybox/tmp"
install -m 0755 /bin/busybox "$work/busybox/bin/busybox"
for applet in $(/bin/busybox --list); do
  [ "$applet" = busybox ] || ln -s busybox "$work/busybox/bin/$applet"
done
echo 'root:x:0:0:root:/:/bin/sh' > "$work/busybox/etc/passwd"
pack pause busybox '"Cmd":["/bin/sleep","infinity"]'
pack busybox busybox '"Cmd":["/bin/sh"]'

# The tutorial's web server, for charts that cannot set a command. The version "broken" answers only /healthz without an error.
cp -a "$work/busybox" "$work/hello"
install -d "$work/hello/www/cgi-bin"
echo ok > "$work/hello/www/healthz"
cat > "$work/hello/bin/hello" <<'SCRIPT'
#!/bin/sh
trap 'exit 0' TERM
VERSION=$1 httpd -f -p 80 -h /www &
wait
SCRIPT
cat > "$work/hello/www/cgi-bin/index.cgi" <<'SCRIPT'
#!/bin/sh
[ "$VERSION" = broken ] && status='500 Internal Server Error' || status='200 OK'
printf 'HTTP/1.0 %s\r\nContent-Type: text/plain\r\n\r\nHello from version %s\n' "$status" "$VERSION"
SCRIPT
chmod 0755 "$work/hello/bin/hello" "$work/hello/www/cgi-bin/index.cgi"
for tag in 1 2 broken; do
  pack hello hello "\"Cmd\":[\"/bin/hello\",\"$tag\"]" "$tag"
done

install -d "$work/coredns/bin"
install -m 0755 /usr/local/bin/coredns "$work/coredns/bin/coredns"
pack coredns coredns '"Entrypoint":["/bin/coredns"]'

# Import them now, which saves each worker node that work before its kubelet can start.
systemctl daemon-reload
systemctl start containerd.service
/usr/local/lib/zonewright/import-images
systemctl stop containerd.service
