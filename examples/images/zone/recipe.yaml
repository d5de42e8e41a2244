# yaml-language-server: $schema=../../../schema/recipe.schema.json
# The built-in recipe, "builtin:zone". Borders, directors and worker nodes all boot from this image; user data sets their role.
# To customize it, write a recipe with "extends: builtin:zone". See docs/zones/images.md.
name: zone
architecture: x86_64
instanceType: m6i.large
options: { encrypted: true, imdsV2Only: true }

packages:
  - apparmor
  - busybox-static
  - ca-certificates
  - chrony
  - conntrack
  - containerd
  - containernetworking-plugins
  - curl
  - e2fsprogs
  - ethtool
  - haproxy
  - iproute2
  - iptables
  - lego
  - libatomic1
  - nftables
  - openssh-server
  - runc
  - socat

files:
  - { to: /usr/local/bin/etcd, tool: etcd, mode: '0755' }
  - { to: /usr/local/bin/etcdctl, tool: etcdctl, mode: '0755' }
  - { to: /usr/local/bin/etcdutl, tool: etcdutl, mode: '0755' }
  - { to: /usr/local/bin/kube-apiserver, tool: kube-apiserver, mode: '0755' }
  - { to: /usr/local/bin/kube-controller-manager, tool: kube-controller-manager, mode: '0755' }
  - { to: /usr/local/bin/kube-scheduler, tool: kube-scheduler, mode: '0755' }
  - { to: /usr/local/bin/kubelet, tool: kubelet, mode: '0755' }
  - { to: /usr/local/bin/kube-proxy, tool: kube-proxy, mode: '0755' }
  - { to: /usr/local/bin/kubectl, tool: kubectl, mode: '0755' }
  - { to: /usr/local/bin/node, tool: node, mode: '0755' }
  - { to: /usr/local/bin/coredns, tool: coredns, mode: '0755' }
  - { to: /usr/local/lib/zonewright/agents, tool: zonewright-agents }
  - { to: /usr/local/lib/zonewright/container-runtime, path: files/container-runtime, mode: '0755' }
  - { to: /usr/share/zonewright/container-runtime.txt, path: files/container-runtime.txt }
  - { to: /usr/local/lib/zonewright/import-images, path: files/import-images, mode: '0755' }
  - { to: /usr/local/lib/zonewright/stop-pods, path: files/stop-pods, mode: '0755' }
  - { to: /usr/local/lib/zonewright/mount-disks, path: files/mount-disks, mode: '0755' }
  - { to: /usr/local/lib/zonewright/enable-discovery-users, path: files/enable-discovery-users, mode: '0755' }
  - { to: /usr/local/lib/zonewright/credential-providers, path: files/credential-providers }
  - { to: /usr/local/lib/zonewright/credential-providers.yaml, path: files/credential-providers.yaml }
  - { to: /usr/share/zonewright/bootstrap, path: files/bootstrap }
  - { to: /usr/lib/sysusers.d/zonewright.conf, path: files/sysusers.conf }
  - { to: /usr/lib/modules-load.d/zonewright.conf, path: files/modules.conf }
  - { to: /usr/lib/sysctl.d/60-zonewright.conf, path: files/sysctl.conf }
  - { to: /usr/lib/sysctl.d/60-zonewright-limits.conf, path: files/limits.conf }
  - { to: /etc/chrony/sources.d/zonewright.sources, path: files/clock.sources }
  - { to: /etc/systemd/system/cri-containerd-.scope.d/zonewright.conf, path: files/pods-last.conf }
  - { to: /etc/containerd/certs.d/registry.zone.local/hosts.toml, path: files/registry.toml }
  # To preload container images on every node, add a folder of "docker save" archives. See docs/services/containers.md.
  # - { to: /usr/share/zonewright/images, path: images }
  # For zones with "monitoring: true".
  - { to: /usr/local/bin/node-exporter, tool: node-exporter, mode: '0755', for: monitoring }
  - { to: /usr/local/bin/prometheus, tool: prometheus, mode: '0755', for: monitoring }
  - { to: /usr/local/bin/alertmanager, tool: alertmanager, mode: '0755', for: monitoring }
  - { to: /usr/share/prometheus/alertmanager, tool: alertmanager-templates, for: monitoring }
  - { to: /usr/share/zonewright/monitoring, path: files/monitoring, for: monitoring }
  - { to: /usr/local/lib/zonewright/journal-upload, tool: journal-upload, for: monitoring }
  - { to: /usr/local/bin/vlagent, tool: vlagent, mode: '0755', for: monitoring }
  - { to: /usr/local/bin/victoria-logs, tool: victoria-logs, mode: '0755', for: monitoring }
  - { to: /usr/lib/systemd/journald.conf.d/zonewright.conf, path: files/journald.conf, for: monitoring }
  # For zones with "signIn".
  - { to: /usr/local/bin/oauth2-proxy, tool: oauth2-proxy, mode: '0755', for: signIn }

# The agents' units are not listed here: they ship with the agents, and install.sh installs them.
units:
  # Starts with the kubelet. The join agent never restarts it, because that would stop all pods.
  - { path: units/zonewright-pods.service, enable: true }
  # Started by the join agent, once the machine knows its role and has its certificates.
  - { path: units/zonewright-etcd-volume.service }
  - { path: units/zonewright-disks@.service }
  - { path: units/etcd.service }
  - { path: units/kube-apiserver.service }
  - { path: units/kube-controller-manager.service }
  - { path: units/kube-scheduler.service }
  - { path: units/zonewright-bootstrap.service }
  - { path: units/etcd-discovery.service }
  - { path: units/zonewright-discovery-users.service }
  - { path: units/zonewright-egress.service }
  - { path: units/zonewright-images.service }
  - { path: units/kubelet.service }
  - { path: units/kube-proxy.service }
  # Services that run as systemd units instead of containers. The presence agent starts them on their worker nodes.
  - { path: units/hello@.service }

install: install.sh

test:
  commands:
    - { run: etcd --version, expect: 'etcd Version: 3.7' }
    - { run: etcdctl version, expect: 'etcdctl version: 3.7' }
    - { run: etcdutl version, expect: 'etcdutl version: 3.7' }
    - { run: kube-apiserver --version, expect: 'Kubernetes v${KUBERNETES_VERSION}' }
    - { run: kube-controller-manager --version, expect: 'Kubernetes v${KUBERNETES_VERSION}' }
    - { run: kube-scheduler --version, expect: 'Kubernetes v${KUBERNETES_VERSION}' }
    - { run: kubelet --version, expect: 'Kubernetes v${KUBERNETES_VERSION}' }
    - { run: kube-proxy --version, expect: 'Kubernetes v${KUBERNETES_VERSION}' }
    - { run: kubectl version --client, expect: 'v${KUBERNETES_VERSION}' }
    - { run: node --version, expect: v2 }
    - { run: containerd --version, expect: containerd }
    - { run: haproxy -v, expect: 'HAProxy version 2.' }
    - { run: systemctl is-enabled zonewright-join.service, expect: enabled }
    - { run: systemctl is-enabled kubelet.service || true, expect: disabled }
    - { run: systemctl is-enabled containerd.service || true, expect: disabled }
    - { run: systemctl is-enabled haproxy.service || true, expect: disabled }
    - { run: systemctl is-enabled apt-daily-upgrade.timer || true, expect: masked }
    - { run: systemctl is-enabled ssh.service || true, expect: masked }
    - { run: getent passwd etcd etcd-discovery kube }
    - { run: getent passwd $(cut -d' ' -f2 /usr/local/lib/zonewright/agents/users.conf) }
    - { run: systemctl cat $(ls /usr/local/lib/zonewright/agents/units) }
    # HAProxy must not start by itself at boot, because it would listen on port 80.
    - { run: systemctl is-enabled zonewright-haproxy.service || true, expect: disabled }
    - { run: test -s /usr/share/zonewright/images/busybox.tar }
    # containerd starts and imports the preloaded container images.
    - { run: systemctl start containerd.service && /usr/local/lib/zonewright/import-images }
    - { run: 'ctr -n k8s.io images ls -q', expect: 'zonewright.dev/pause:1' }
    - { run: 'ctr -n k8s.io images ls -q', expect: 'zonewright.dev/coredns:1' }
