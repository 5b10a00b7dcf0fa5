import type { Counts } from "../api/types";
import { number, plural } from "../format";

export function Totals({ totals, examples }: { totals: Counts; examples: number }) {
  const { learned, given, helped, hurt, examples_given, errors, received_imports } = totals;
  const [received, imported] = [totals.received - received_imports, totals.imported + received_imports];
  const tiles: [string, number, string][] = [
    [
      "Lessons learned",
      learned,
      `here, counting each version; plus ${number(received)} from peers${imported ? `, ${number(imported)} imported` : ""}`,
    ],
    ["Added to prompts", given, `at this site only; ${plural(errors, "error")} seen`],
    ["Rated helpful", helped, `${number(hurt)} rated harmful`],
    ["Examples added to prompts", examples_given, `${number(examples)} stored, from all sites`],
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
