import assert from 'node:assert/strict';
import { test } from 'node:test';
import { displayText } from '../../domain/display-text.ts';
import { planOf } from './zone-fixtures.ts';

const { steps } = planOf();
const summaryOf = (id: string): string => steps.find(({ step }) => step === id)?.summary ?? '';

test('a step summary keeps its hashed text and is reworded for display', () => {
  const summary = summaryOf('machines/worker-0/discovery');
  assert.equal(summary, 'letting worker-0 into discovery');
  assert.equal(displayText(summary), 'registering worker-0 in service discovery');
  assert.equal(displayText(summaryOf('pki/etcd')), 'creating the etcd CA');
});

test('a summary without a rewording is displayed unchanged', () => {
  assert.equal(displayText(summaryOf('network/vpc')), 'creating VPC 172.16.6.0/23');
});
