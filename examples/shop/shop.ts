/** Counts visits in PostgreSQL, and shows a text from S3. It knows nothing of zonewright. */
import { createServer } from 'node:http';
import { S3 } from '@aws-sdk/client-s3';
import postgres from 'postgres';

const { DATABASE_URL = '', BUCKET, OFFER_KEY, GREETING } = process.env;
const sql = postgres(DATABASE_URL, { max: 4, onnotice: () => {} });

async function migrate(): Promise<void> {
  // Several pods start at once, hence the lock.
  await sql`select pg_advisory_xact_lock(1); create table if not exists visits (id serial)`.simple();
  await sql.end();
}

async function serve(): Promise<void> {
  const { Body } = await new S3().getObject({ Bucket: BUCKET, Key: OFFER_KEY });
  const offer = await Body?.transformToString();
  const server = createServer(({ url }, response) => {
    if (url === '/healthz') return void response.end();
    // While it stops, the server asks clients to connect again, which takes them to another pod.
    if (!server.listening) response.setHeader('connection', 'close');
    sql<{ id: number }[]>`insert into visits default values returning id`.then(
      ([visit]) => response.end(`${GREETING}: ${offer}\nvisit ${visit?.id}\n`),
      () => response.writeHead(500).end(),
    );
  });
  server.keepAliveTimeout = 120_000;
  server.listen(8080);
  process.once('SIGTERM', () => server.close(() => process.exit()));
}

void (process.argv[2] === 'migrate' ? migrate() : serve());
