#!/bin/bash
# Runs inside the virtual machine of stock-host.test.ts. Lines that begin with "fact" are for that test.
fact() { echo "fact $1=$2"; }

# The rules that Docker installs when it starts. Current releases do not load br_netfilter for them.
ip link add docker0 type bridge
iptables-restore <<'END'
*filter
:FORWARD DROP
:DOCKER -
:DOCKER-USER -
-A FORWARD -j DOCKER-USER
-A FORWARD -o docker0 -m conntrack --ctstate RELATED,ESTABLISHED -j ACCEPT
-A FORWARD -o docker0 -j DOCKER
-A FORWARD -i docker0 -j ACCEPT
COMMIT
*nat
:DOCKER -
-A PREROUTING -m addrtype --dst-type LOCAL -j DOCKER
-A OUTPUT ! -d 127.0.0.0/8 -m addrtype --dst-type LOCAL -j DOCKER
-A POSTROUTING -s 172.17.0.0/16 ! -o docker0 -j MASQUERADE
COMMIT
END

fact init "$(cat /proc/1/comm)"
fact cgroups "$(stat -fc %T /sys/fs/cgroup)"
fact forward "$(iptables -S FORWARD | head -n 1)"
fact modules "$(grep -cE '^(br_netfilter|overlay|veth) ' /proc/modules)"
fact nspawn "$(command -v systemd-nspawn)"

# Shows why machines hang, since the test cannot log in.
while sleep 20; do tail -n 4 "$ZONEWRIGHT_SANDBOX_HOME"/machines/*/console*; done 2>/dev/null &

node clients/cli/main.ts start --zone-only --verbose --file examples/small-zone.yaml --json >/tmp/start.json
status=$?
fact start $status
if ((status != 0)); then tail -n 30 "$ZONEWRIGHT_SANDBOX_HOME"/log/*.log; fi
fact pod "$(jq -r .zone.result.answered.address /tmp/start.json)"
fact bridges "$(cat /proc/sys/net/bridge/bridge-nf-call-iptables)"
node clients/cli/main.ts sandbox down
fact down $?
kill %1
