/**
 * A deployment pipeline's last stage: rolls a service to a new image, and rolls back if a step fails.
 *
 *     node pipeline.ts <zone> <service> <image> [services.yml]
 *
 * It uses the CLI's current context, or `ZONEWRIGHT_CONTEXT`. Exit codes: 0 the image is running; 1 the roll failed;
 * 2 invalid input; 3 refused; 4 the roll is still running after an hour.
 */
import { connect, ZonewrightClientError, type Operation, type Question, type Zonewright } from 'zonewright';

const TIMEOUT_MS = 60 * 60_000;

async function deploy(zonewright: Zonewright, args: readonly string[]): Promise<number> {
  const [zone = '', service = '', image = '', file] = args;
  const plan = await zonewright.plan('RollingServiceUpdate', { zone, service, image, file });
  console.log(plan.text);
  if (plan.nothingToDo) return 0;

  const roll = await plan.start({ reason: `pipeline: deploy ${image}` });
  console.log(`started ${roll.id}`);
  const outcome = await roll.follow({
    signal: AbortSignal.timeout(TIMEOUT_MS),
    onStep: ({ summary, state }) => console.log(`${state}: ${summary}`),
    onQuestion: (question) => rollBackIfFailed(roll, question),
  });

  switch (outcome.state) {
    case 'done':
      console.log(`deployed: ${outcome.result.instances} serving`);
      return 0;
    case 'failed':
      console.error(`failed: ${outcome.error.message}`);
      return 1;
    case 'running':
      console.error(`still running: ${(await roll.explain()).headline}`);
      return 4;
  }
}

/** Answers a failed step with `roll-back`. Leaves other questions, such as an approval or a canary, to a person. */
async function rollBackIfFailed(roll: Operation, { id, text, choices }: Question): Promise<void> {
  console.log(`question: ${text}`);
  if (!choices.includes('retry') || !choices.includes('roll-back')) {
    console.log(`waiting for: zonewright op decide ${roll.id} <${choices.join('|')}>`);
    return;
  }
  try {
    await roll.answer('roll-back', { question: id, reason: 'pipeline: a step failed' });
  } catch (error) {
    // A person may have answered first. Keep following, to report how the roll ends.
    if (!(error instanceof ZonewrightClientError) || error.type === 'failed') throw error;
    console.error(error.message);
  }
}

let zonewright: Zonewright | undefined;
try {
  zonewright = await connect({ onMessage: console.error });
  process.exitCode = await deploy(zonewright, process.argv.slice(2));
} catch (error) {
  if (!(error instanceof ZonewrightClientError)) throw error;
  console.error(`error: ${error.message}`);
  if (error.expectation !== undefined) console.error(`  expected: ${error.expectation}`);
  process.exitCode = error.exitCode;
} finally {
  await zonewright?.close();
}
