# yaml-language-server: $schema=../../schema/services.schema.json
# Redis as a TCP service at redis.<domain>:6379. Persistence is off, so a roll discards its data.
# Add the port to border.publicPorts in the zone file, and set the password first:
#   echo "requirepass $(openssl rand -hex 32)" | zonewright secret set redis.conf
redis:
  num_instances: 1
  secrets: [redis.conf]
  public_endpoints:
    - name: redis
      port: 6379
      scheme: tcp
  containers:
    - name: redis
      image: redis:7
      port: 6379
      args: [redis-server, /run/secrets/redis.conf, --save, '']
      resources:
        memory: 256Mi
