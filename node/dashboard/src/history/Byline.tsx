import type { Change } from "../api/types";
import { SiteName } from "../lessons/Results";

const WRITERS: Record<Change["writer"], string> = {
  person: "a person",
  model: "a model",
  agent: "an agent",
  import: "an import",
  folklore: "Folklore",
  grade: "a grade",
  unknown: "an unknown author",
};

/** Who wrote a version, and where. */
export function Byline({ writer, model, site }: Pick<Change, "writer" | "model" | "site">) {
  return (
    <span>
      by {model ? <bdi>the model “{model}”</bdi> : WRITERS[writer]} at {!site.own && "site "}
      <SiteName site={site} />
    </span>
  );
}
