// With `node --import`, loads the package from its TypeScript sources, so that nothing has to be built.

import { registerHooks } from "node:module";

const SOURCES = new URL("../src/", import.meta.url).href;
const ENTRIES = new Map([
  ["folklore-memory", `${SOURCES}index.ts`],
  ["folklore-memory/ai", `${SOURCES}ai/index.ts`],
]);

registerHooks({
  resolve(specifier, context, next) {
    const isSource = specifier.startsWith(".") && context.parentURL?.startsWith(SOURCES);
    return next(isSource ? specifier.replace(/\.js$/, ".ts") : (ENTRIES.get(specifier) ?? specifier), context);
  },
});
