/**
 * Codecs for the cluster object, secrets and configs (swarmkit api/objects.proto Cluster, Secret, Config).
 */

import { type Credentials, fromPem, pem } from "../../../host/tls/certificate.ts";
import { keyText, parseStoredRoot } from "../../../host/tls/given-root.ts";
import type { ClusterSettings, ExternalAuthority } from "../../api/cluster-settings.ts";
import type { DriverConfig } from "../../api/container-settings.ts";
import { cidr, driver, duration, encryptionKey, META } from "../../api/kinds.ts";
import type { ClusterObject, FileObject, Role } from "../../api/objects.ts";
import { digestFrom, fingerprint } from "../../api/root-digest.ts";
import { privateLabels, privateText } from "../../rpc/private-text.ts";
import {
  as,
  bool,
  boxed,
  converted,
  type Kind,
  list,
  long,
  type MessageKind,
  message,
  optional,
  text,
  uint,
} from "../../rpc/protobuf.ts";

/** A root CA's key and certificate, as PEM. */
interface RootOnWire {
  readonly key: string;
  readonly certificate: string;
}
const rootToWire = ({ key, certificate }: Credentials): RootOnWire => ({
  key: keyText(key),
  certificate: pem("CERTIFICATE", certificate),
});

/** Raft settings that no command changes (manager/state/raft DefaultRaftConfig). */
const TICKS = { slowEntries: 500, heartbeatTick: 1, electionTick: 10 };

/** The protocol field is omitted because CFSSL is its zero value. */
export const externalAuthority = message<ExternalAuthority>({
  url: [2, privateText],
  options: [3, privateLabels],
  caCert: [4, text],
});

type SettingsOnWire = ClusterSettings & typeof TICKS & { readonly name: string };

export const settings: MessageKind<ClusterSettings> = converted(
  message<SettingsOnWire>(
    {
      name: [[1, 1], text],
      taskHistoryLimit: [[3, 1], long],
      snapshotInterval: [[4, 1], uint],
      maxSnapshots: [[4, 2], uint],
      slowEntries: [[4, 3], uint],
      heartbeatTick: [[4, 4], uint],
      electionTick: [[4, 5], uint],
      heartbeatNs: [[5, 1], duration],
      certExpiryNs: [[6, 1], duration],
      externalAuthorities: [[6, 2], list(externalAuthority)],
      forceRotate: [[6, 5], uint],
      autolock: [[8, 1], bool],
    },
    [[2], [3], [7], [8]],
  ),
  (one: ClusterSettings) => ({ ...one, ...TICKS, name: "default" }),
  ({ name: _, slowEntries: __, heartbeatTick: ___, electionTick: ____, ...rest }) => rest,
);

/** A map entry without its value, which in SwarmKit is the certificate's expiry. */
const removedNode = boxed(text);

const SHA256 = "sha256:";
const rootHash: Kind<string> = as(
  text,
  (digest: string) => SHA256 + fingerprint(digest),
  (hash) => (hash === "" ? "" : digestFrom(hash.slice(SHA256.length))),
);

type ClusterOnWire = Omit<ClusterObject, "root" | "rotation"> & {
  readonly rootKey: string;
  readonly rootCertificate: string;
  readonly rotation?: RootOnWire & { readonly crossSigned: string };
  /** Lamport time of the newest key. */
  readonly keyClock: number;
};

const clusterFields = message<ClusterOnWire>({
  id: [1, text],
  ...META,
  settings: [3, settings],
  rootKey: [[4, 1], privateText],
  rootCertificate: [[4, 2], text],
  rootDigest: [[4, 3], rootHash],
  joinTokens: [[4, 4], message<Readonly<Record<Role, string>>>({ worker: [1, text], manager: [2, text] })],
  rotation: [
    [4, 5],
    optional(
      message<NonNullable<ClusterOnWire["rotation"]>>({
        certificate: [1, text],
        key: [2, privateText],
        crossSigned: [3, text],
      }),
    ),
  ],
  networkBootstrapKeys: [5, list(encryptionKey)],
  keyClock: [6, long],
  removedNodes: [8, list(removedNode)],
  unlockKey: [[9, 3], text],
  pools: [11, list(cidr)],
  subnetSize: [12, uint],
  dataPathPort: [13, uint],
});

export const cluster: MessageKind<ClusterObject> = converted(
  clusterFields,
  ({ root, rotation, ...rest }: ClusterObject) => {
    const { key, certificate } = rootToWire(root);
    return {
      ...rest,
      rootKey: key,
      rootCertificate: certificate,
      rotation: rotation && {
        ...rootToWire(rotation.root),
        crossSigned: pem("CERTIFICATE", rotation.crossSigned),
      },
      keyClock: Math.max(0, ...rest.networkBootstrapKeys.map(({ lamportTime }) => lamportTime)),
    };
  },
  ({ rootKey, rootCertificate, rotation, keyClock: _, ...rest }) => ({
    ...rest,
    root: parseStoredRoot(rootCertificate, rootKey),
    ...(rotation === undefined
      ? {}
      : {
          rotation: {
            root: parseStoredRoot(rotation.certificate, rotation.key),
            crossSigned: fromPem(rotation.crossSigned),
          },
        }),
  }),
);

export const file = message<FileObject>({
  id: [1, text],
  ...META,
  name: [[3, 1, 1], text],
  labels: [[3, 1, 2], privateLabels],
  data: [[3, 2], privateText],
  templating: [[3, 3], optional(text)],
  driver: [[3, 4], optional(driver as Kind<DriverConfig>)],
});
