/** Runs each command in the test's process, unless it needs standard input, an outside program or threads. */
import { testEveryCommand } from "./every-command.ts";

testEveryCommand("short");
