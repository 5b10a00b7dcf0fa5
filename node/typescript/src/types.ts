// Names for the generated types of the HTTP API.

import type { components, paths } from "./openapi.js";

type Schemas = components["schemas"];

export type Route = keyof paths;
export type RequestOf<R extends Route> = paths[R]["post"]["requestBody"]["content"]["application/json"];
export type ResponseOf<R extends Route> = paths[R]["post"]["responses"][200]["content"]["application/json"];

export type Outcome = Schemas["Outcome"];
/** Lessons for a prompt. Its `text` is a quoted block, or empty. */
export type Context = ResponseOf<"/v1/context">;
/** A finished run. */
export type RunResult = ResponseOf<"/v1/end">;
