/** The database is an application's own etcd at `DATABASE_URL`, whose members are named after their nodes. */

interface Member {
  readonly ID: string;
  readonly name: string;
  readonly clientURLs: readonly [string];
}

/** Hands the leadership to another member, if this node has it. */
export async function stepDown(node: string): Promise<void> {
  const url = process.env['DATABASE_URL'] ?? 'http://127.0.0.1:2379';
  const { members } = await post<{ members: Member[] }>(`${url}/v3/cluster/member/list`);
  const { leader } = await post<{ leader?: string }>(`${url}/v3/maintenance/status`);
  const leaving = members.find(({ name, ID }) => name === node && ID === leader);
  if (leaving === undefined) return;
  const targetID = members.find((member) => member !== leaving)?.ID;
  await post(`${leaving.clientURLs[0]}/v3/maintenance/transfer-leadership`, { targetID });
}

async function post<T>(url: string, body: object = {}): Promise<T> {
  const response = await fetch(url, { method: 'POST', body: JSON.stringify(body) });
  if (!response.ok) throw new Error(`Cannot call ${url}: ${await response.text()}`);
  return (await response.json()) as T;
}
