/** Who started and who approved an operation, as its explanation and its record show them. */

export interface RecordedActor {
  readonly actor: string;
  /** The actor's display name, if the actor is an id. */
  readonly actorName?: string;
  /** True if the operation verified this identity. Otherwise the name is only what the sender claimed. */
  readonly verified: boolean;
}

/** The fields that explanations and records gained with the approval policy. Older ones lack both. */
export interface OperationActors {
  /** Whether the identity of the actor who started the operation was verified. */
  readonly verified?: boolean;
  /** Who approved the plan. Absent until then, and if the operation needs no approval. */
  readonly approvedBy?: RecordedActor;
}

interface NamedActor {
  readonly actor: string;
  readonly actorName?: string | undefined;
  readonly verified?: boolean | undefined;
}

export const recordedActor = ({ actor, actorName, verified = false }: NamedActor): RecordedActor => ({
  actor,
  ...(actorName === undefined ? {} : { actorName }),
  verified,
});
