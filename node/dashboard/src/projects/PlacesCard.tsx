import { useLayoutEffect, useRef } from "preact/hooks";
import type { Handbook, PlaceLabel, PlaceSummary } from "../api/types";
import { number, placeName, plural } from "../format";
import { useParam } from "../router";
import { Badge } from "../ui/Badge";
import { Card } from "../ui/Card";
import { Empty } from "../ui/Empty";
import { PAGE, Pager, useOffset } from "../ui/Pager";
import { Parts } from "./Parts";
import { Room } from "./Room";

const WHO_GETS: Record<PlaceLabel["kind"], string> = {
  tools: "Every agent that is offered the same definition gets this at the start of a run.",
  host: "Every agent gets this when its task names the host, or when it gets there.",
  "hidden-host":
    "The host is internal or a customer's, so only a hash of its name is stored. Every agent gets this when its " +
    "task names the host, or when it gets there.",
};

/** Shows a place's parts, on whichever page of the list it is. */
export function useOpenPlace(): (place: PlaceLabel) => void {
  const [, setFilter] = useParam("find");
  const [, setOffset] = useOffset("places");
  const [, setOpen] = useParam("place");
  return (place) => {
    setFilter(placeName(place));
    setOffset(0);
    setOpen(place.id);
  };
}

/** The tools and hosts that have parts. Only the open one's parts are loaded. */
export function PlacesCard({ handbook }: { handbook: Handbook }) {
  const { places } = handbook;
  const [filter, setFilter] = useParam("find");
  const [offset, setOffset] = useOffset("places");
  const found = places.filter((it) => placeName(it).toLowerCase().includes(filter.trim().toLowerCase()));
  const tools = places.filter(({ kind }) => kind === "tools").length;
  const counts = `${plural(tools, "tool")}, ${plural(places.length - tools, "host")}`;
  const find = (text: string) => {
    setFilter(text);
    setOffset(0);
  };
  return (
    <Card title="Tools and hosts" aside={<span class="meta">{counts}</span>}>
      <p class="meta">
        All agents of the bank share these playbook entries. A run gets only those of its own tools and hosts.
      </p>
      <input
        type="search"
        aria-label="Find a tool or a host"
        placeholder="Find a tool or a host"
        value={filter}
        onInput={(event) => find(event.currentTarget.value)}
      />
      {found.length === 0 && <Empty title="No such tool or host">A hidden host cannot be found by its name.</Empty>}
      <ul class="rows places">
        {found.slice(offset, offset + PAGE).map((place) => (
          <Place key={place.id} place={place} handbook={handbook} />
        ))}
      </ul>
      <Pager offset={offset} total={found.length} onChange={setOffset} />
    </Card>
  );
}

function Place({ place, handbook }: { place: PlaceSummary; handbook: Handbook }) {
  const { id, kind, name, parts, chars, followed_parts, environment_parts, waiting, room } = place;
  const [open, setOpen] = useParam("place");
  const isOpen = open === id;
  const toggle = useRef<HTMLButtonElement>(null);
  // A link elsewhere on the page may have opened it. A row that a search brings back must not end the typing.
  useLayoutEffect(() => {
    if (isOpen && !(document.activeElement instanceof HTMLInputElement)) toggle.current?.focus();
  }, [isOpen]);
  const further = chars - room.used_chars;
  const hasNamesake = handbook.places.some((it) => it.name === name && it.id !== id);
  return (
    <li class="stack tight">
      <div class="heading">
        <button ref={toggle} class="link" aria-expanded={isOpen} onClick={() => setOpen(isOpen ? "" : id)}>
          {placeName(place)}
        </button>
        <p class="meta">
          {kind === "tools" && <Badge state={hasNamesake ? `tool, definition ${id.slice(0, 4)}` : "tool"} />}
          {waiting > 0 && <Badge state={`${number(waiting)} pending review`} like="held" />}
          {environment_parts > 0 && (
            <Badge state={`${number(environment_parts)} only in ${handbook.environment}`} like="held" verbatim />
          )}
          {followed_parts > 0 && <Badge state={`${number(followed_parts)} from public banks`} />}
          <span>{plural(parts, "entry", "entries")}</span>
          {room.used_chars > 0 && <Room room={room} />}
          {further > 0 && (
            <span>{room.used_chars > 0 ? `and ${number(further)} more` : plural(further, "character")}</span>
          )}
        </p>
      </div>
      {isOpen && (
        <div class="stack parts">
          <p class="meta">
            {WHO_GETS[kind]}
            {further > 0 && " Entries from people, production or other banks do not count towards the size limit."}
          </p>
          {handbook.place?.id === id ? <Parts parts={handbook.place} handbook={handbook} /> : <p aria-busy>Loading…</p>}
        </div>
      )}
    </li>
  );
}
