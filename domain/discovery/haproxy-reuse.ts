/**
 * Which requests share connections to pods. A server can close an idle connection just as the router sends a request on
 * it, and the router never sends a request twice. `http-reuse safe` alone would lose those requests.
 */

/**
 * A connection takes requests only within one such period of the clock, so it is never idle for as long as a server's
 * keep-alive timeout. HAProxy 2.6 has no maximum idle time, but it pools connections by their `sni`, which it does not
 * send without TLS. Without `txn.reuses` the expression has no value, and matches no pooled connection.
 */
const PERIOD_MS = 250;

/** HAProxy closes an unused connection after two or three of these intervals. A single-threaded server waits for that. */
const PURGE_MS = 25;

/**
 * After a response that took this long, a backend's requests get their own connections until a response is faster. The
 * queue of a single-threaded server then empties at full speed, instead of by one connection for each purge.
 */
const SLOW_MS = 100;

/**
 * `pool-low-conn` lets new connections into a pool that still holds those of the last period. Without `pool-max-conn`, a
 * server that is added at runtime would have no pool.
 */
export const REUSING_SERVER_OPTIONS = `sni date(0,ms),div(${PERIOD_MS}),mul(txn.reuses) pool-purge-delay ${PURGE_MS}ms pool-low-conn 64 pool-max-conn -1`;

/** A stick table that tells, by backend, whether the last response speaks against reuse. */
export const SLOW_BACKENDS_TABLE = 'slow_backends';

/** Python's own server is single-threaded by default, and its queue of five connections overflows before any is slow. */
const IS_PYTHONS_SERVER = '{ res.fhdr(server) -m beg BaseHTTP/ SimpleHTTP/ }';

const MAY_REUSE = [
  // A client repeats only these methods if a server that is stopping closes the connection.
  // HEAD is left out, because some servers answer it with a body, which would be read as the next client's response.
  '{ method GET OPTIONS }',
  // A server that ignores a body would read it as the next client's request.
  '!{ req.fhdr(content-length) -m found } !{ req.fhdr(transfer-encoding) -m found }',
  '!{ req.fhdr(upgrade) -m found }',
  // These schemes authenticate the connection, and so every later request on it.
  '!{ req.fhdr(authorization) -i -m beg ntlm negotiate kerberos }',
  // HAProxy gives a client's first request a new connection, and most such clients send no second one.
  '!{ http_first_req }',
  '{ sc_get_gpt0(2) eq 0 }',
].join(' ');

/** The `defaults` of the backends that reuse connections. Rules in every backend would slow down a large router's reloads. */
export const REUSING_DEFAULTS = [
  'http-reuse safe',
  `http-request track-sc2 be_id table ${SLOW_BACKENDS_TABLE}`,
  'http-request set-var(txn.sent_at) date(0,ms)',
  `http-request set-var(txn.reuses) int(1) if ${MAY_REUSE}`,
  'http-request add-header Connection close unless { var(txn.reuses) -m found }',
  `http-response sc-set-gpt0(2) date(0,ms),sub(txn.sent_at),div(${SLOW_MS}) unless ${IS_PYTHONS_SERVER}`,
  `http-response sc-set-gpt0(2) 1 if ${IS_PYTHONS_SERVER}`,
  // Later versions can ignore `sni` without TLS.
  '.if version_atleast(3.0)',
  'option http-server-close',
  '.endif',
];

/** For every other HTTP backend. It has no effect on HTTP/2, whose servers announce that they will close a connection. */
export const NO_REUSE = 'option http-server-close';
