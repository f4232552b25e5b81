// Runs the mirror's model test. ../mirror_model_test.py installs what it needs.
//
//   main.mjs FIRST LAST       these seeds
//   main.mjs SEED             one seed, with a trace
//   main.mjs mutants [NAME]   each planted fault, or one, until a seed finds it
//   main.mjs scenes [NAME]    the fixed situations, or one
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { fileURLToPath } from "node:url";

import { MUTANTS } from "./mutants.mjs";
import { PatchRun } from "./patches.mjs";
import { SCENES } from "./scenes.mjs";
import { World } from "./world.mjs";

const { build } = createRequire(import.meta.url)("esbuild");
const SEEDS_PER_MUTANT = 400;

/** Resolves with a function that runs the client's modules with the given globals. */
async function compile([file, right, wrong] = []) {
  const plant = ({ path }) => {
    const text = readFileSync(path, "utf8");
    assert(text.includes(right), `${file} no longer contains ${right}`);
    return { contents: text.replace(right, wrong) };
  };
  const { outputFiles: [{ text }] } = await build({
    entryPoints: [fileURLToPath(new URL("../../../../rpc-schema/typescript/index.js", import.meta.url))], bundle: true, write: false, globalName: "client",
    plugins: [{ name: "mutant", setup: ({ onLoad }) => onLoad({ filter: new RegExp(`/${file}$`) }, plant) }],
  });
  let run;
  return (globals) => (run ??= new Function("globalThis", ...Object.keys(globals), `${text}; return client`))(globals, ...Object.values(globals));
}

function failureOf(seed, load, trace) {
  const world = new World(seed, load, trace);
  return (seed % 8 === 2 ? new PatchRun(world) : world).run().catch((error) => error);
}

const [first, last] = process.argv.slice(2);
if (first === "mutants") {
  for (const [name, mutant] of Object.entries(MUTANTS).filter(([one]) => one === (last ?? one))) {
    const load = await compile(mutant);
    let seed = 1;
    while (seed <= SEEDS_PER_MUTANT && !(await failureOf(seed, load))?.message.startsWith(mutant[3])) seed++;
    console.log(`${name}: ${seed > SEEDS_PER_MUTANT ? "NOT FOUND" : `found by seed ${seed}`}`);
    if (seed > SEEDS_PER_MUTANT) process.exitCode = 1;
  }
} else if (first === "scenes") {
  const load = await compile();
  for (const [name, scene] of Object.entries(SCENES).filter(([one]) => one === (last ?? one)))
    await scene(new World(1, load)).catch((error) => {
      console.log(`${name}: ${error.stack}`);
      process.exitCode = 1;
    });
} else {
  const load = await compile(), trace = last ? undefined : (line) => console.log(line.replace(/did:key:\w{44}/g, ""));
  for (let seed = Number(first); seed <= Number(last ?? first); seed++) {
    const failure = await failureOf(seed, load, trace);
    if (!failure) continue;
    console.log(`seed ${seed}: ${trace ? failure.stack : failure.message}`);
    process.exitCode = 1;
  }
}
