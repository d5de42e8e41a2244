/** A minimal OpenTelemetry collector (OTLP over JSON) that keeps the spans it receives. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { json } from 'node:stream/consumers';
import type { TestContext } from 'node:test';

interface Span {
  readonly name: string;
  readonly traceId: string;
  readonly spanId: string;
  readonly parentSpanId?: string;
  /** Code 2 means that the span failed. */
  readonly status?: { readonly code?: number };
}

interface ExportRequest {
  readonly resourceSpans: readonly { readonly scopeSpans: readonly { readonly spans: readonly Span[] }[] }[];
}

export class TraceReceiver {
  readonly spans: Span[] = [];
  /** Environment variables that make a process export its spans here. */
  readonly env: Readonly<Record<string, string>>;

  private constructor(port: number) {
    this.env = {
      OTEL_EXPORTER_OTLP_ENDPOINT: `http://127.0.0.1:${port}`,
      OTEL_EXPORTER_OTLP_PROTOCOL: 'http/json',
    };
  }

  static async open(t: TestContext): Promise<TraceReceiver> {
    const server = createServer((request, response) => {
      if (request.url !== '/v1/traces') return void response.writeHead(404).end();
      void json(request).then((sent) => {
        for (const { scopeSpans } of (sent as ExportRequest).resourceSpans)
          receiver.spans.push(...scopeSpans.flatMap(({ spans }) => spans));
        response.writeHead(200, { 'content-type': 'application/json' }).end('{}');
      });
    });
    await once(server.listen(0, '127.0.0.1'), 'listening');
    const receiver = new TraceReceiver((server.address() as AddressInfo).port);
    t.after(() => {
      server.close();
      server.closeAllConnections();
    });
    return receiver;
  }

  /** Returns the span names from the trace's root down to the first span with this name. */
  pathTo(name: string): string[] {
    const first = this.spans.find((span) => span.name === name);
    assert.ok(first, `no span "${name}" among ${this.spans.map((span) => span.name).join(', ')}`);
    const path: string[] = [];
    for (let span: Span | undefined = first; span !== undefined;) {
      path.unshift(span.name);
      const { traceId, parentSpanId = '' }: Span = span;
      if (parentSpanId === '') return path;
      span = this.spans.find((one) => one.traceId === traceId && one.spanId === parentSpanId);
    }
    return ['?', ...path];
  }
}
