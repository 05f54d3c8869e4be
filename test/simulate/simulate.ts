/** One simulated swarm: some minutes of commands and faults, then peace, and what is wrong at any time. */
import { Judge } from "./judge.ts";
import { rescue } from "./rescue.ts";
import { type Users, World } from "./world.ts";

const STEPS = 10;
const RESTLESS_STEPS = 30;
/** A swarm that is healed has this long to recover. */
const PEACE_SECONDS = 420;
const LOOK_SECONDS = 20;
/** By then a node that gets no place among the managers has tried several times. */
const PATIENCE_SECONDS = 100;
/** By then all nodes of a network have the same records. */
const GOSSIP_SECONDS = 180;
/** Longer than any connection or fragment is remembered that nobody asks for. */
const QUIET_NS = 300e9;
/** A connection that nobody answers keeps its peer's FIN through all its tries, 2 minutes apart in the end. */
const QUIET_TIMES = 5;
/** Some packet may be on its way whenever one looks: what is lost is there each time. */
const LOOKS = 5;
const LOOK_NS = 77e6;

export interface Outcome {
  readonly wrong: readonly string[];
  readonly story: readonly string[];
}

/** With others than calm users more happens, and mostly before the last thing has had its effect. */
export function simulate(seed: number, users: Users = "calm"): Outcome {
  const world = new World(seed, users);
  let wrong: readonly string[];
  try {
    wrong = whatIsWrong(world, users === "calm" ? STEPS : RESTLESS_STEPS);
  } catch (error) {
    wrong = [error instanceof Error ? (error.stack ?? error.message) : String(error)];
  }
  return { wrong, story: world.story };
}

function whatIsWrong(world: World, steps: number): readonly string[] {
  const judge = new Judge(world);
  for (let i = 0; i < steps; i++) {
    world.step();
    const wrong = judge.always();
    if (wrong.length > 0) return wrong;
  }
  world.heal();
  let wrong: string[] = [];
  for (let waited = 0; waited < PEACE_SECONDS; waited += LOOK_SECONDS) {
    world.type("lab", `wait ${LOOK_SECONDS}s`);
    wrong = judge.always();
    if (wrong.length > 0) return wrong;
    wrong = judge.settled();
    if (wrong.length === 0) break;
    if ((waited + LOOK_SECONDS) % PATIENCE_SECONDS === 0) rescue(world);
    const differences = waited + LOOK_SECONDS === GOSSIP_SECONDS ? judge.gossip() : [];
    if (differences.length > 0) return differences.map((one) => `after three minutes ${one}`);
  }
  if (wrong.length > 0) return wrong;
  let lost = Number.POSITIVE_INFINITY;
  for (let i = 0; i < QUIET_TIMES * LOOKS && lost > 0; i++) {
    // A connection that began in the first quiet time may say its FIN again for minutes, to a router that has forgotten it.
    if (i % LOOKS === 0) world.lab.wait(QUIET_NS);
    world.lab.wait(LOOK_NS);
    lost = Math.min(lost, world.lab.pool.outstanding);
  }
  return lost === 0 ? [] : [`${lost} packet buffers are lost`];
}
