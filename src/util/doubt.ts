/** Something that meshwire did not examine. */
export interface Doubt {
  /**
   * - `failed`: a step that the answer relies on failed, such as a command of the lab file.
   * - `skipped`: a part of the question or of the input was left out.
   * - `guessed`: meshwire assumed a fact, such as the ports of an image.
   * - `not-modelled`: the answer depends on something that meshwire does not simulate.
   */
  readonly kind: "failed" | "skipped" | "guessed" | "not-modelled";
  /** What was not examined, and where. It is a clause without a full stop. */
  readonly what: string;
  /** What would decide it. It is an imperative without a full stop, such as `declare the image`. */
  readonly remedy: string;
  /** The line of the lab file that has its command. */
  readonly line?: number;
  /** The machine whose network that command has failed to configure. */
  readonly unconfigured?: string;
  /** The lab may differ so much from the real system that a failure in it proves nothing. */
  readonly mayCauseFailures?: true;
  /** The traffic works in the lab as it is, but not from a cold start. */
  readonly failsCold?: true;
}
