/** Shows the addresses, routes and rules of the namespace or interface that the user has clicked. */
import { useLayoutEffect, useRef } from "preact/hooks";
import type { MapDevice } from "../../model.ts";
import type { CaptureView } from "../view.ts";

export interface Inspected {
  readonly kind: "device" | "namespace";
  readonly index: number;
}

interface InspectorProps {
  readonly view: CaptureView;
  readonly inspected: Inspected;
  readonly onClose: () => void;
}

function deviceText({ name, kind, addresses, mac, mtu, isUp, isRemoved }: MapDevice): string {
  if (isRemoved) return `${name} (removed)`;
  // Real captures tell nothing about a device.
  if (mtu === 0) return name;
  const facts = [kind, isUp ? "up" : "down", `MTU ${mtu}`, mac].filter((fact) => fact !== "");
  return `${[name, ...addresses].join(" ")} (${facts.join(", ")})`;
}

export function Inspector({ view, inspected: { kind, index }, onClose }: InspectorProps) {
  const { devices, namespaces } = view.data.map;
  const panel = useRef<HTMLDivElement>(null);
  useLayoutEffect(() => {
    const opener = document.activeElement as HTMLElement | null;
    panel.current!.focus({ preventScroll: true });
    return () => opener?.focus({ preventScroll: true });
  }, []);
  const device = kind === "device" ? devices[index] : undefined;
  const namespace = device?.namespace ?? index;
  const { note, listings } = namespaces[namespace];
  const others = devices.filter((dev) => dev.namespace === namespace && dev !== device);
  const sections = [
    ...(device === undefined ? [] : [{ title: "Interface", lines: [deviceText(device)] }]),
    { title: device === undefined ? "Interfaces" : "Other interfaces", lines: others.map(deviceText) },
    ...listings,
  ];
  return (
    <div
      class="inspector"
      role="dialog"
      aria-labelledby="inspector-title"
      tabIndex={0}
      ref={panel}
      onKeyDown={(event) => event.key === "Escape" && onClose()}
    >
      <h3 id="inspector-title">
        {device !== undefined && `${device.name} in `}
        {view.namespaceText(namespace)}
        <small>{note}</small>
      </h3>
      <button type="button" aria-label="Close" onClick={onClose}>
        ✕
      </button>
      {sections.map(({ title, lines }) => (
        <div key={title}>
          <h4>{title}</h4>
          {(lines.length > 0 ? lines : ["none"]).map((line, i) => (
            <code key={i}>{line}</code>
          ))}
        </div>
      ))}
    </div>
  );
}
