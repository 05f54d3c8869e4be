/** A few seconds of `npm run simulate`: small swarms that live through commands and faults. */
import { expect, it } from "vitest";
import { hurry } from "./hurry.ts";
import { simulate } from "./simulate.ts";

// 777011: a certificate is renewed. 1224086: a task is restarted while an update renews its slot.
// 7400064: a worker is promoted when the manager that it joined by is none any more.
// 65000042: a request for a certificate that was given up arrives after the next one.
it.each([6, 115, 777011, 1224086, 7400064, 65000042])("swarm %i obeys its managers, and recovers", (seed) => {
  expect(simulate(seed).wrong).toEqual([]);
});

// 36: a node leaves while a service is opened to clients. 210, 477: a container that somebody has started again is removed.
it.each([36, 210, 477])("swarm %i goes on when nobody waits", (seed) => {
  expect(hurry(seed).wrong).toEqual([]);
});

// 25154: several tasks wait for a network that comes and goes. 25011, 35131: the owner has to restart an engine, and to go on alone.
// 40025: a root comes while a certificate is asked for. 40121: a network goes during a prune.
// 50187: a container that is started anew hears of the address that it had asked for before.
// 41139: the virtual address that a service had is given to another. 82162: the first manager is demoted, and the other starts anew.
// 91086: containers are healthy before their tasks have come to wait for that.
it.each([
  25011, 25154, 35131, 40025, 40121, 41139, 50187, 82162, 91086,
])("swarm %i recovers from users who hardly wait", (seed) => {
  expect(simulate(seed, "restless").wrong).toEqual([]);
});

// 80047: a node cannot change the address of its balancer. 80083: systemd gives up an engine. 80204: two managers demote each other.
it.each([
  80047, 80083, 80204,
])("swarm %i recovers from users with stacks, configs and clients in the background", (seed) => {
  expect(simulate(seed, "busy").wrong).toEqual([]);
});
