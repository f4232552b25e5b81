// Keyv's own suite, which needs Vitest.
import keyvTestSuite, { keyvIteratorTests } from "@keyv/test-suite";
import Keyv from "keyv";
import { KeyvPtwop } from "ptwop/keyv";
import * as vitest from "vitest";

import { a, create } from "./support.mjs";

const channel = await create("kv"), store = () => new KeyvPtwop(a, channel);
keyvTestSuite(vitest, Keyv, store);
keyvIteratorTests(vitest, Keyv, store);
