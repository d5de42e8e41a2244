# yaml-language-server: $schema=../../schema/services.schema.json
# Leader election among three instances. The leader holds a lock in the zone's discovery etcd; when it exits, the next
# instance gets the lock. /leads.html shows the lock's key on the leader, and is empty on the others.
watch:
  num_instances: 3
  service_credentials:
    - name: etcd
      coordination: true
  public_endpoints:
    - name: watch
      port: 8080
      scheme: http
  containers:
    - name: watch
      image: zonewright.dev/busybox:1
      port: 8080
      # Mounts the machine's etcdctl, because the sandbox has no container registry.
      volumes:
        /usr/local/bin/etcdctl: /usr/local/bin/etcdctl
      args:
        - /bin/sh
        - -c
        - |
          own=/etc/credentials/x509/etcd
          httpd -p 8080 -h /tmp
          exec /usr/local/bin/etcdctl --endpoints "$(cat $own/endpoints)" --cacert $own/ca.pem \
            --cert $own/client/cert.pem --key $own/client/private_key.pem \
            lock /coordination/watch/leader > /tmp/leads.html
