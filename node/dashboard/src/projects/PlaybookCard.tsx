import { Fragment } from "preact";
import { may } from "../api/session";
import type { Handbook, PlaceLabel, Playbook } from "../api/types";
import { number, placeName } from "../format";
import { NO_PROJECT } from "../lessons/filters";
import { href } from "../router";
import { Card } from "../ui/Card";
import { Parts } from "./Parts";
import { useOpenPlace } from "./PlacesCard";
import { Room } from "./Room";

/** An agent's own parts, and the tools and hosts whose parts its runs begin with too. */
export function PlaybookCard({ playbook, handbook }: { playbook: Playbook; handbook: Handbook }) {
  const { agent, agent_name, sections, left_out, waiting, tokens, room, given_whole, tools_known } = playbook;
  const { project } = handbook;
  const own = sections.filter((it) => !it.place);
  const places = new Map(sections.flatMap(({ place }) => (place ? [[place.id, place] as const] : [])));
  const links = (
    <p class="meta">
      {project && may("read", "node") && <a href={href("briefings", { project, agent: agent_name })}>Preview a task</a>}
      <a href={href("runs", { project: project || NO_PROJECT, agent })}>This agent's runs</a>
    </p>
  );
  return (
    <Card title={agent_name ? `Playbook of ${agent_name}` : "Playbook"} aside={links}>
      {given_whole ? (
        <p class="meta">
          <span>
            {sections.length > 0
              ? `It adds about ${number(tokens)} tokens to the start of each run.`
              : "This agent gets none of it so far."}
            {sections.length > 0 && left_out.length + waiting.length > 0 && " Shaded lines are left out."}
          </span>
          {room.used_chars > 0 && <Room room={room} label={`Its own entries${handbook.environment ? " here" : ""}:`} />}
        </p>
      ) : (
        <p class="notice info">
          This site's agents get only the entries that match a task. To add the whole playbook to their prompts, set{" "}
          <code>induction.playbook</code>.
        </p>
      )}
      {places.size > 0 && <PlaceLinks places={[...places.values()]} />}
      {!tools_known && handbook.places.some(({ kind }) => kind === "tools") && (
        <p class="aside">It has not run at this site, so it is not known which tools' entries it gets.</p>
      )}
      <Parts parts={{ ...playbook, sections: own }} handbook={handbook} />
    </Card>
  );
}

function PlaceLinks({ places }: { places: PlaceLabel[] }) {
  const open = useOpenPlace();
  return (
    <p class="aside">
      That includes the entries for{" "}
      {places
        .toSorted((a, b) => a.name.localeCompare(b.name))
        .map((place, index) => (
          <Fragment key={place.id}>
            {index > 0 && ", "}
            <button class="link" onClick={() => open(place)}>
              {placeName(place)}
            </button>
          </Fragment>
        ))}
    </p>
  );
}
