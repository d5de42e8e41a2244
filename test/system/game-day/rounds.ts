/** Chooses the rounds of a day. */
import assert from 'node:assert/strict';
import { drawPoints, sampleAt, sampled, seed } from '../../sampling.ts';
import { changingDemand, demandBesideQuestion } from './demand-rounds.ts';
import { disaster, mishap } from './overlap-rounds.ts';
import {
  badRelease,
  deadNode,
  interruptedRoll,
  keptRelease,
  nodeDiesInRoll,
  redGate,
  secondWriter,
} from './service-rounds.ts';
import { growth, onlyBorder, onlyDirector } from './zone-rounds.ts';

/** A day plays one round from each entry, in this order. The kinds of round within an entry take turns. */
const SMALL_ZONE = [
  { badRelease },
  { keptRelease },
  { redGate, interruptedRoll, secondWriter },
  { onlyBorder },
  { nodeDiesInRoll, deadNode, onlyDirector },
  { changingDemand, demandBesideQuestion },
];
const GROWN_ZONE = [{ mishap }, { disaster }];

const kindsOf = (entries) => entries.flatMap(Object.entries);

/** Consecutive turns go through the longest list of choices, such as the faults. The other choices are random. */
function drawVariant([kind, all], turn) {
  const valuesOf = (key) => [...new Set(all.map(({ chosen }) => chosen[key]))];
  const [longest] = Object.keys(all[0].chosen).toSorted((a, b) => valuesOf(b).length - valuesOf(a).length);
  const [value] = sampleAt(turn, kind, valuesOf(longest), 1);
  const left = all.filter(({ chosen }) => chosen[longest] === value);
  return left[drawPoints(kind, 1, 0, left.length - 1)[0]];
}

const drawn = (entries) =>
  entries
    .map(Object.entries)
    .map((kinds) => drawVariant(sampled('kind', kinds), Math.floor(Number(seed) / kinds.length)));

/** One round for each pattern: the day's own if it matches, and otherwise another variant. */
function matching(patterns, entries) {
  const own = drawn(entries);
  const all = kindsOf(entries).flatMap(([, variants]) => variants);
  const found = patterns.map((pattern) => {
    const matches = ({ title }) => new RegExp(pattern).test(title);
    const others = all.filter(matches);
    assert.notEqual(others.length, 0, `ZONEWRIGHT_ROUNDS: no round matches "${pattern}"`);
    return own.find(matches) ?? others[drawPoints(pattern, 1, 0, others.length - 1)[0]];
  });
  return all.filter((round) => found.includes(round));
}

/** @param wanted regular expressions for titles, separated by semicolons (default: the whole day) */
export function drawRounds(wanted) {
  const entries = [...SMALL_ZONE, ...GROWN_ZONE];
  const rounds = wanted
    ? matching(
        wanted.split(';').map((one) => one.trim()),
        entries,
      )
    : drawn(entries);
  const first = rounds.findIndex((round) => kindsOf(GROWN_ZONE).some(([, all]) => all.includes(round)));
  return first === -1 ? rounds : rounds.toSpliced(first, 0, growth);
}
