import type { PlaceRoom } from "../api/types";
import { number } from "../format";

/** How much of a place's room the writer has used. */
export function Room({ room: { used_chars, limit_chars }, label }: { room: PlaceRoom; label?: string }) {
  return (
    <span class="room">
      {label}
      <meter aria-hidden value={used_chars} max={limit_chars} high={0.9 * limit_chars} />
      {number(used_chars)} of {number(limit_chars)} characters
    </span>
  );
}
