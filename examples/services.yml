# yaml-language-server: $schema=../schema/services.schema.json
# A service of five instances. Each answers with its version and name after 100 ms, and dies at once when told to end:
# whatever is sent to it then is lost, so that a roll which is not careful shows.
web:
  num_instances: 5
  # One may be evicted at a time, so that nodes can be drained.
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
      # The machine's own Node: there is no registry to take an image with one from.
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
