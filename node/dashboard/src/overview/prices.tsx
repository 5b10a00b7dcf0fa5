import { Fragment } from "preact";

/** The name under which the settings have a model's prices in one tier. */
export function pricedName({ model, tier }: { model: string; tier?: string | null }): string {
  const name = model || "unknown";
  return tier ? `${name} (${tier})` : name;
}

/** Tells the operator which prices to set. */
export function MissingPrices({ settings }: { settings: string[] }) {
  return (
    <>
      Set{" "}
      {settings.map((setting, index) => (
        <Fragment key={setting}>
          {index > 0 && ", "}
          <code>{setting}</code>
        </Fragment>
      ))}{" "}
      in the data directory's <code>folklore.toml</code>, and restart the daemon.
    </>
  );
}
