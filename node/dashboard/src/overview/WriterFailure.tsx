import { sentence } from "../format";

export function WriterFailure({ reason }: { reason: string | null | undefined }) {
  if (!reason) return null;
  return <p class="notice bad">{sentence(`The learning model is failing: ${reason}`)}</p>;
}
