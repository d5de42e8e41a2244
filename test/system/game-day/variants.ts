/** Returns a round, as `{ title, play }`, for each combination of the choices. */
export const variants = (choices, titleOf, play) =>
  Object.entries(choices)
    .reduce(
      (all, [key, values]) => all.flatMap((one) => values.map((value) => ({ ...one, [key]: value }))),
      [{}],
    )
    .map((chosen) => ({ title: titleOf(chosen), chosen, play: (day) => play(day, chosen) }));
