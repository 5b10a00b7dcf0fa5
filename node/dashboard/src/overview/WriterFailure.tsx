import { sentence } from "../format";

export function WriterFailure({ reason }: { reason: string | null | undefined }) {
  if (!reason) return null;
  return <p class="notice bad">{sentence(`The model that writes lessons is failing: ${reason}`)}</p>;
}
