// Writes src/openapi.ts: the types of the routes that the client calls, from docs/openapi.json.

import { readFileSync, writeFileSync } from "node:fs";

import openapiTS, { astToString } from "openapi-typescript";

const ROUTES = ["/v1/begin", "/v1/step", "/v1/end", "/v1/context", "/v1/context/fill", "/v1/script"];
const HEADER = "// Generated from docs/openapi.json by scripts/generate.mjs. Do not edit.\n\n";

const api = JSON.parse(readFileSync(new URL("../../../docs/openapi.json", import.meta.url), "utf8"));

/** @type {Record<string, Record<string, unknown>>} */
const components = { responses: {}, schemas: {} };

/**
 * Copies the components that a part of the API refers to, directly or through others.
 * @param {unknown} part
 */
function copyComponents(part) {
  for (const [, kind = "", name = ""] of JSON.stringify(part).matchAll(/"#\/components\/(\w+)\/(\w+)"/g)) {
    const copied = (components[kind] ??= {});
    if (!(name in copied)) {
      copied[name] = api.components[kind][name];
      copyComponents(copied[name]);
    }
  }
}

const paths = Object.fromEntries(ROUTES.map((route) => [route, api.paths[route]]));
copyComponents(paths);

// A request may leave out a field that has a default.
const options = { defaultNonNullable: false };
const types = await openapiTS(JSON.stringify({ openapi: api.openapi, info: api.info, paths, components }), options);
writeFileSync(new URL("../src/openapi.ts", import.meta.url), HEADER + astToString(types));
