// Faults that the model must find: the file, the right code, the wrong code, and the start of the complaint.
export const MUTANTS = {
  read_only_is_final: ["errors.js", '"too_large", ', '"too_large", "not_permitted", ', "needless refusal"],
  failed_write_dropped: ["outbox.js", "await addSettled(stores, { ...stored,", "if (sent) await addSettled(stores, { ...stored,", "lost write"],
  queue_per_prefix: ["mirror.js", "${JSON.stringify(identity)}", "${options.prefix}", "lost write"],
  cleared_queue_dropped: ["store.js", "await this.#restore(stores)", "", "lost write"],
  every_draft_sent: ["outbox.js", "if (!replaces) continue", "continue", "outdated draft"],
  refusal_spreads: ["outbox.js", 'if (outcome.state === "rejected")', "if (false)", "needless conflict"],
  clock_trusted: ["relay.js", "madeAt(write, now_ms)", "Math.min(write.made_ms + now_ms - Date.now(), now_ms)", "backdated"],
  tokens_share_a_tab: ["mirror.js", "[url, token]", "[url]", "stuck"],
  no_takeover: ["tabs.js", "this.#stand(true)", "", "stuck"],
  online_for_ever: ["link.js", "POLL_MS + 5000", "Infinity", "false status"],
  reset_ignored: ["feed.js", "reset && !held", "false", "false status"],
  spare_turns_back: ["spare.js", "ahead: [...others, left], stale:", "stale: true ||", "went back"],
  behind_untold: ["sync.js", "if (!isHeld(meta) ||", "if (true ||", "false status"],
  lost_records_not_resent: ["sender.js", "await this.#resendOwn()", "", "undone write"],
  replacement_untold: ["relay.js", "if (isNew)", "if (false)", "replaced unseen"],
  snapshot_kept: ["mirror.js", "this.#entries = null", "", "outdated snapshot"],
};
