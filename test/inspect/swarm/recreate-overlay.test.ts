/** The commands that replace overlay networks, and those that keep tasks with their data meanwhile. */
import { expect, test } from "vitest";
import type { PlanStep } from "../../../src/inspect/fix/remedy.ts";
import { canBeHeld, isLocal, isPinned, pinSteps } from "../../../src/inspect/swarm/local-data.ts";
import { recreateOverlay, recreation } from "../../../src/inspect/swarm/recreate-overlay.ts";
import { servicesCalled, swarmStateOf } from "../../../src/inspect/swarm/state.ts";
import { startCluster } from "../../support/cluster.ts";

const create = (options: string) => `n1$ docker service create -d --name ${options} whoami`;
const DATA = "--mount source=data,target=/data";
const MOUNTS: readonly (readonly [string, boolean])[] = [
  ["type=bind,source=/srv", true],
  ["type=bind,source=/srv,readonly", false],
  ["type=bind,source=/var/run/docker.sock", false],
  ["type=bind,source=/run", false],
  ["type=bind,source=/running/dev", true],
  ["source=a,volume-driver=local", true],
  ["source=b,volume-driver=cloud", false],
  ["source=c,volume-opt=type=nfs", false],
  ["type=volume", false],
];
const { lab } = startCluster({
  overlay: "--subnet 10.7.0.0/24 --gateway 10.7.0.254 --ip-range 10.7.0.0/25 --label a=b",
  commands: [
    create("api --network name=app,alias=a,driver-opt=k=v"),
    create("job --network app --mode replicated-job"),
    create(`single ${DATA} -p 81:80 -p mode=host,published=82,target=80`),
    create(`held ${DATA} --constraint node.hostname==n1`),
    create(`pair ${DATA} --replicas 2`),
    create(`limited ${DATA} --replicas 2 --replicas-max-per-node 1`),
    create(`eager ${DATA} --replicas 2 --update-order start-first`),
    create(`mounts --replicas 0 ${MOUNTS.map(([one], i) => `--mount ${one},target=/${i}`).join(" ")}`),
    "n1$ docker run -d --name free --network app --network-alias b whoami",
    "n2$ docker run -d --name fixed --network app --ip 10.7.0.99 whoami",
    "n1$ sleep 3; docker node update --availability pause n2",
  ],
});
const swarm = swarmStateOf(lab)!;
const serviceOf = (name: string) => servicesCalled(swarm, name)[0];
const overlays = [...swarm.replica.networks.values()].filter(({ driver }) => driver === "overlay");

function stepText({
  machine,
  line,
  kind,
  code,
  plain,
  present,
  done,
  binds,
  restsOn,
  isSlow,
  needsScript,
}: PlanStep): string {
  const keys = {
    plain,
    present,
    done: done && `${done.line}: ${done.failure}`,
    binds,
    restsOn,
    isSlow,
    needsScript,
  };
  const details = Object.entries(keys).flatMap(([key, value]) =>
    value && `${value}` ? `${key}: ${value}` : [],
  );
  return [`${machine}$ ${code?.statements.join("; ") ?? line} # ${kind}`, ...details].join("\n  ");
}

test("each user leaves all networks at once, and returns with its options", () => {
  const { detach, replace, attach, ...effects } = recreation(lab, swarm, overlays, {
    mtu: 1400,
    asksCluster: true,
  });
  expect(effects).toMatchSnapshot();
  for (const steps of [detach, replace, attach]) expect(steps.map(stepText).join("\n")).toMatchSnapshot();
});

test("the remedy for one network names the others that need its MTU", () => {
  expect(recreateOverlay(lab, 4096, { mtu: 1400 })).toMatchObject([
    {
      disruption:
        "interrupts all published ports and restarts their services, and keeps single on the nodes with the data from now on",
      remainder: "This replaces only ingress. The fault stays until app has that MTU too.",
    },
  ]);
  expect(recreateOverlay(lab, 4096, { mtu: 1500 })[0].remainder).toBeUndefined();
  expect(recreateOverlay(lab, 7, {})).toEqual([]);
});

test("a new subnet ends the fixed addresses", () => {
  const [{ steps }] = recreateOverlay(lab, 4097, { subnet: "10.8.0.0/24" });
  expect(steps.map(({ line }) => line).filter((line) => /network (create|connect)/.test(line))).toEqual([
    "docker network create -d overlay --attachable --subnet 10.8.0.0/24 --label a=b app",
    "docker network connect --alias b app free",
    "docker network connect app fixed",
  ]);
});

test("only writable paths and named local volumes hold data", () => {
  const mounts = serviceOf("mounts").spec.task.mounts!;
  expect(mounts.map((one, i) => [MOUNTS[i][0], isLocal(one)])).toEqual(MOUNTS);
});

test.each([
  ["api", true, true],
  ["single", false, true],
  ["held", true, true],
  ["pair", false, true],
  ["limited", true, true],
  ["eager", false, false],
])("%s stays with its data: %s, and can be made to: %s", (name, ...expected) => {
  const service = serviceOf(name);
  expect([isPinned(swarm, service), canBeHeld(swarm, service)]).toEqual(expected);
  expect(
    pinSteps(swarm, service, [{ hostname: "n3", role: "worker" }])
      .map(stepText)
      .join(),
  ).toMatchSnapshot();
});
