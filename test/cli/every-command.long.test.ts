/** Starts the built program with each command. */
import { testEveryCommand } from "./every-command.ts";

testEveryCommand("long");
