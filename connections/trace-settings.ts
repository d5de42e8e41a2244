/** Reads OpenTelemetry's standard variables for sampling, batching and span limits. The defaults are those of its specification. */
import { diag } from '@opentelemetry/api';
import { getNumberFromEnv, getStringFromEnv } from '@opentelemetry/core';
import {
  AlwaysOffSampler,
  AlwaysOnSampler,
  ParentBasedSampler,
  TraceIdRatioBasedSampler,
  type BatchSpanProcessorOptions,
  type Sampler,
  type SpanLimits,
} from '@opentelemetry/sdk-trace';

const PARENT_BASED = 'parentbased_';
const DEFAULT_COUNT_LIMIT = 128;

export function sampler(): Sampler {
  const name = getStringFromEnv('OTEL_TRACES_SAMPLER') ?? `${PARENT_BASED}always_on`;
  const followsParent = name.startsWith(PARENT_BASED);
  const root = rootSampler(followsParent ? name.slice(PARENT_BASED.length) : name);
  if (root !== undefined) return followsParent ? new ParentBasedSampler({ root }) : root;
  diag.error(
    `OTEL_TRACES_SAMPLER is "${name}"; expected always_on, always_off or traceidratio, with or without "${PARENT_BASED}"`,
  );
  return new ParentBasedSampler({ root: new AlwaysOnSampler() });
}

function rootSampler(name: string): Sampler | undefined {
  if (name === 'always_on') return new AlwaysOnSampler();
  if (name === 'always_off') return new AlwaysOffSampler();
  if (name !== 'traceidratio') return undefined;
  const ratio = getNumberFromEnv('OTEL_TRACES_SAMPLER_ARG') ?? 1;
  return new TraceIdRatioBasedSampler(ratio >= 0 && ratio <= 1 ? ratio : 1);
}

export const batchSettings = (): Omit<BatchSpanProcessorOptions, 'exporter'> => ({
  maxExportBatchSize: getNumberFromEnv('OTEL_BSP_MAX_EXPORT_BATCH_SIZE') ?? 512,
  maxQueueSize: getNumberFromEnv('OTEL_BSP_MAX_QUEUE_SIZE') ?? 2_048,
  scheduledDelayMillis: getNumberFromEnv('OTEL_BSP_SCHEDULE_DELAY') ?? 5_000,
  exportTimeoutMillis: getNumberFromEnv('OTEL_BSP_EXPORT_TIMEOUT') ?? 30_000,
});

const attributeLimit = (name: string): number | undefined =>
  getNumberFromEnv(`OTEL_SPAN_ATTRIBUTE_${name}_LIMIT`) ?? getNumberFromEnv(`OTEL_ATTRIBUTE_${name}_LIMIT`);
const countLimit = (name: string): number =>
  getNumberFromEnv(`OTEL_SPAN_${name}_COUNT_LIMIT`) ?? DEFAULT_COUNT_LIMIT;

export const spanLimits = (): SpanLimits => ({
  attributeValueLengthLimit: attributeLimit('VALUE_LENGTH') ?? Infinity,
  attributeCountLimit: attributeLimit('COUNT') ?? DEFAULT_COUNT_LIMIT,
  linkCountLimit: countLimit('LINK'),
  eventCountLimit: countLimit('EVENT'),
  attributePerEventCountLimit: countLimit('ATTRIBUTE_PER_EVENT'),
  attributePerLinkCountLimit: countLimit('ATTRIBUTE_PER_LINK'),
});
