import type { Counts } from "../api/types";
import { number, plural } from "../format";

export function Totals({ totals }: { totals: Counts }) {
  const { learned, given, helped, hurt, tokens, errors, received_imports } = totals;
  const [received, imported] = [totals.received - received_imports, totals.imported + received_imports];
  const tiles: [string, number, string][] = [
    [
      "Lessons learned",
      learned,
      `plus ${number(received)} from peers${imported ? `, ${number(imported)} imported` : ""}`,
    ],
    ["Given to agents", given, `${plural(errors, "error")} seen`],
    ["Rated helpful", helped, `${number(hurt)} rated harmful`],
    ["Tokens injected", tokens, given ? `estimated, ${number(Math.round(tokens / given))} per lesson` : "estimated"],
  ];
  return (
    <dl class="tiles">
      {tiles.map(([label, value, note]) => (
        <div key={label} class="card">
          <dt>{label}</dt>
          <dd class="figure">{number(value)}</dd>
          <dd class="meta">{note}</dd>
        </div>
      ))}
    </dl>
  );
}
