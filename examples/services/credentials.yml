# yaml-language-server: $schema=../../schema/services.schema.json
# Mutual TLS between two services. `ledger` requires a client certificate from this zone, and responds with its common
# name. `clerk` is public: it calls `ledger` and returns the response.
ledger:
  num_instances: 1
  service_credentials:
    - name: ledger
      enable_client: false
  containers:
    - &node
      name: ledger
      image: zonewright.dev/busybox:1
      port: 8443
      # Mounts the machine's Node.js, because the sandbox has no container registry.
      volumes:
        /usr/local/bin/node: /usr/local/bin/node
        /usr/lib: /lib
        /usr/lib64: /lib64
      args:
        - /usr/local/bin/node
        - --eval
        - |
          const { readFileSync: read } = require('node:fs');
          const own = (name) => read(`/etc/credentials/x509/ledger/server/${name}.pem`);
          const pair = () => ({ ca: read('/etc/credentials/x509/ca.pem'), cert: own('cert'), key: own('private_key') });
          const server = require('node:https').createServer(
            { ...pair(), requestCert: true, rejectUnauthorized: true },
            (request, response) => response.end(`${request.socket.getPeerCertificate().subject.CN}\n`),
          );
          server.listen(8443);
          // Renewed long before they end; who is connected stays so.
          setInterval(() => server.setSecureContext(pair()), 3_600_000);

clerk:
  num_instances: 1
  service_credentials:
    - name: clerk
      enable_server: false
  public_endpoints:
    - name: clerk
      port: 8080
      scheme: http
  containers:
    - <<: *node
      name: clerk
      port: 8080
      args:
        - /usr/local/bin/node
        - --eval
        - |
          const { readFileSync: read } = require('node:fs');
          const own = (name) => read(`/etc/credentials/x509/clerk/client/${name}.pem`);
          const pair = () => ({ ca: read('/etc/credentials/x509/ca.pem'), cert: own('cert'), key: own('private_key') });
          const ask = (request, response) =>
            require('node:https')
              .get({ host: 'ledger.zone.local', port: 8443, agent: false, ...pair() }, (answer) => answer.pipe(response))
              .on('error', ({ message }) => response.writeHead(502).end(`${message}\n`));
          require('node:http').createServer(ask).listen(8080);
