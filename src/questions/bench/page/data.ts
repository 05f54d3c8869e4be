/** What the page of `meshwire bench --report` embeds. */

/** A sentence of the answer, and the list that follows it. */
export interface Statement {
  readonly text: string;
  readonly items: readonly string[];
}

export type Curve = readonly (readonly [x: number, y: number])[];

/** A plot of samples, with a curve for each set-up. */
export interface CurvePlot {
  readonly title: string;
  /** A course has seconds along x. A distribution has milliseconds there, and a percentage along y. */
  readonly kind: "rate" | "wait" | "requests" | "distribution";
  readonly curves: readonly Curve[];
}

export interface Point {
  /** Its place along the parameter. */
  readonly x: number;
  readonly label: string;
  /** Names its line by the other parameters; "" if there are none. */
  readonly series: string;
  readonly median: number;
  readonly min: number;
  readonly max: number;
}

export interface FigurePlot {
  readonly title: string;
  /** The numeric parameter along which lines run. */
  readonly axis: string;
  readonly points: readonly Point[];
}

export interface PageSection {
  readonly title: string;
  /** Each has its title, and a cell for each set-up. */
  readonly rows: readonly (readonly string[])[];
  /** The same for the rows whose cells are equal. */
  readonly equal: readonly (readonly string[])[];
  readonly remarks: readonly string[];
  readonly plots: readonly FigurePlot[];
}

export interface BenchPageData {
  /** The name of the lab file. */
  readonly file: string;
  readonly command: string;
  readonly answer: readonly Statement[];
  /** The name of each set-up's curves. */
  readonly legend: readonly string[];
  readonly curvePlots: readonly CurvePlot[];
  /** The endpoints and the conditions. */
  readonly heading: readonly string[];
  /** The first row of the table. */
  readonly columns: readonly string[];
  readonly sections: readonly PageSection[];
  /** Warnings about the results, as sentences. */
  readonly notes: readonly string[];
}
