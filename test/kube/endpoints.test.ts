/** Tests which pods become the endpoints of a Service. */
import { expect, test } from "vitest";
import type { Pod } from "../../src/kube/api/pod.ts";
import type { Service } from "../../src/kube/api/schema.ts";
import { Store } from "../../src/kube/api/store.ts";
import { slicesOf } from "../../src/kube/control/endpoints.ts";

const labelled = (app: string) => ({ metadata: { labels: { app } } });
const SERVICE = {
  metadata: { name: "web", namespace: "shop" },
  spec: { selector: { app: "web" } },
} as unknown as Service;
const STORE = new Store();
const POD = {
  namespace: "shop",
  address: 1,
  object: labelled("web"),
  spec: { containers: [] },
  phase: "Running",
  isReady: true,
  isTerminating: false,
};

test.each([
  ["is ready", {}, [true]],
  ["is starting", { phase: "Pending", isReady: false }, [false]],
  ["is terminating", { isTerminating: true }, [false]],
  ["is in another namespace", { namespace: "blog" }, []],
  ["has other labels", { object: labelled("db") }, []],
  ["has no address", { address: null }, []],
  ["has ended", { phase: "Succeeded" }, []],
])("the endpoint of a pod that %s", (_, change, ready) => {
  const slices = slicesOf(SERVICE, STORE, [{ ...POD, ...change } as unknown as Pod]);
  expect(slices.flatMap(({ endpoints }) => endpoints?.map(({ conditions }) => conditions?.ready))).toEqual(
    ready,
  );
});
