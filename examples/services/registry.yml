# yaml-language-server: $schema=../../schema/services.schema.json
# A private container registry without authentication. Services refer to its images as "registry.zone.local/…".
# Every machine and pod in the zone can reach it. To push from outside:
#   zonewright zone tunnel zone03 --to worker-0:5000 --port 5000 -- docker push localhost:5000/shop:7
registry:
  num_instances: 1
  containers:
    - name: registry
      image: registry:2
      port: 5000
      # Every worker node forwards this port to the registry.
      host_port: 5000
      # Stored on the worker node: images survive rolls and restarts, but are lost with the node.
      volumes:
        /srv/registry: /var/lib/registry:rw
  health:
    path: /v2/
