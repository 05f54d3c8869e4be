/** The tasks of all commands, for the threads of a `ThreadPool`. */

import { EXACT_FIGURES } from "../bench/exact.ts";
import { taskHandler } from "../launch/task.ts";
import { LOAD_RUN } from "../load/job.ts";
import { useNativeCrypto } from "../native-crypto.ts";
import { SWEEP_RUN } from "../sweep/task.ts";

useNativeCrypto();

export const handle = taskHandler([SWEEP_RUN, EXACT_FIGURES, LOAD_RUN]);
