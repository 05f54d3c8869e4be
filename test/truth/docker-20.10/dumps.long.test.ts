/**
 * After each lab file in this directory, every namespace of every node must match the real cluster's state.
 */
import { testDumps } from "../lab-file-tests.ts";

testDumps(import.meta.dirname);
