# yaml-language-server: $schema=../schema/services.schema.json
# A service with five replicas. Each responds with its version and host name after 100 ms. It exits at once on SIGTERM,
# so a roll that stops it too early loses requests.
web:
  num_instances: 5
  # Lets a node drain evict one instance at a time.
  min_available: 4
  public_endpoints:
    - name: web
      port: 8080
      scheme: http
  health:
    path: /
    interval_seconds: 1
  containers:
    - name: web
      image: zonewright.dev/busybox:1
      port: 8080
      # Mounts the machine's Node.js, because the sandbox has no container registry.
      volumes:
        /usr/local/bin/node: /usr/local/bin/node
        /usr/lib: /lib
        /usr/lib64: /lib64
      args:
        - /usr/local/bin/node
        - --eval
        - |
          process.on('SIGTERM', () => process.exit(0));
          const body = `web v1 ${require('node:os').hostname()}\n`;
          const answer = (request, response) => setTimeout(() => response.end(body), 100);
          require('node:http').createServer(answer).listen(8080, () => console.log(body.trim(), 'is listening'));
