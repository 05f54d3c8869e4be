/** After each lab file in this directory, every namespace of every node must match the real cluster's state. */
import { testNewerDumps } from "../newer-dumps.ts";

testNewerDumps(import.meta.dirname);
