// Tells a gateway which of a request's tool results are rejections.

/** Servers limit a header's size, and only the latest calls are news to a gateway. */
const MAX_CALLS = 32;
/** Printable ASCII without the comma. Any other id would make the model's client refuse the whole request. */
const CALL_ID = /^[!-+\--~]{1,128}$/;

export interface RejectionOptions {
  /** Only staff give the approvals, so a rejection is a correction. Otherwise it is a complaint, which sets no rule. */
  staffApproves?: boolean | undefined;
}

/**
 * The headers for the model request that has the results of calls which an approver has rejected.
 *
 * The gateway keeps each call, with its result as the reason, as feedback on the run. Empty if there is no call.
 */
export function rejectionHeaders(
  callIds: readonly string[],
  { staffApproves = false }: RejectionOptions = {},
): Record<string, string> {
  const listed = callIds.filter((id) => CALL_ID.test(id)).slice(-MAX_CALLS);
  if (listed.length === 0) {
    return {};
  }
  return { "Folklore-Rejected": listed.join(","), "Folklore-Staff-Approves": String(staffApproves) };
}
