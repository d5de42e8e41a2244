# The image of "zonewright control-plane up". Only that command provides the tools "server-code" and "server-packages".
name: zonewright-server
architecture: x86_64
instanceType: t3.medium
options: { encrypted: true, imdsV2Only: true }

packages: [ca-certificates, e2fsprogs, libatomic1]

files:
  - { to: /usr/local/bin/node, tool: node, mode: '0755' }
  - { to: /usr/local/bin/temporal, tool: temporal, mode: '0755' }
  - { to: /opt/zonewright/code, tool: server-code }
  - { to: /opt/zonewright/node_modules, tool: server-packages }

units:
  - { path: zonewright-server.service, enable: true }

install: install.sh

test:
  commands:
    - { run: temporal --version, expect: Server }
    - { run: node /opt/zonewright/code/clients/cli/main.?s --version }
    - { run: systemctl is-enabled zonewright-server.service, expect: enabled }
