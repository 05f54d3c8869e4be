/**
 * Builds the command line parser. A question defines its own options and help. Each other command has a file in this
 * directory, and imports its implementation only when it runs.
 */

import type { Command } from "commander";
import { CHECK } from "../../questions/check.ts";
import { QUESTIONS } from "../../questions/index.ts";
import type { Question } from "../../questions/question.ts";
import { OK } from "../failure.ts";
import { processTerminal } from "../io/terminal.ts";
import { addBench } from "./bench.ts";
import { addCollect } from "./collect.ts";
import { type CommandContext, watchOption } from "./common.ts";
import { addExtcap } from "./extcap.ts";
import { addLive } from "./live.ts";
import { addLoad } from "./load.ts";
import { addNew } from "./new.ts";
import { addPcap } from "./pcap.ts";
import { type Definition, programOf, RARE_COMMANDS } from "./program.ts";
import { addQuestion } from "./question.ts";
import { addDiff, addReach } from "./reach.ts";
import { addRun } from "./run.ts";
import { addShell } from "./shell.ts";
import { addStitch } from "./stitch.ts";
import { addSweep, addWorker } from "./sweep.ts";
import { addWeb } from "./web.ts";
import { addWireshark } from "./wireshark.ts";

/** The questions for which the program does more than start one lab: it watches its inputs, reads rule files, or uses threads. */
const OWN_DEFINITIONS: Readonly<Record<string, Definition>> = {
  check: (program, context) => addQuestion(CHECK, program, context).addOption(watchOption()),
  reach: addReach,
  bench: addBench,
  load: addLoad,
};

const questions = (group: Question["help"]["group"]): Definition[] =>
  QUESTIONS.filter(({ help }) => help.group === group).map(
    (question) =>
      OWN_DEFINITIONS[question.name] ?? ((program, context) => addQuestion(question, program, context)),
  );

/** The commands by job, in the order in which `--help` lists them. */
const COMMANDS: Readonly<Record<string, readonly Definition[]>> = {
  "Build and run labs:": [addNew, addRun, addShell, addWeb, addLive],
  "Find out why a request fails:": questions("find"),
  "Examine your own servers:": [addCollect, ...questions("servers"), addDiff],
  "Measure and compare:": [...questions("measure"), addSweep],
  "Read captures:": [addStitch, ...questions("captures"), addWireshark],
  [RARE_COMMANDS]: [addWorker, addExtcap, addPcap],
};

/** Returns the program with all commands. A caller that only reads their definitions needs no context. */
export function buildProgram(context: CommandContext = { terminal: processTerminal(), status: OK }): Command {
  return programOf(COMMANDS, context);
}
