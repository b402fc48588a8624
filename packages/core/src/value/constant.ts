/** Its constructor returns the argument, so a subclass adds its private fields to that object. */
// oxlint-disable-next-line typescript/no-extraneous-class -- only a base class can replace `this`
class ExistingObject {
  constructor(object: object) {
    // biome-ignore lint/correctness/noConstructorReturn: the purpose of this class
    return object;
  }
}

/**
 * The mark is a private field, which no reflection shows and no copy takes over. A `WeakSet` would hold the objects of
 * all values of the process, and V8's becomes very slow above two million keys.
 */
class ConstantMark extends ExistingObject {
  readonly #isConstant = true;

  static isOn(object: object): boolean {
    return #isConstant in object && object.#isConstant;
  }
}

/**
 * Whether the object or array is frozen, and contains only primitives and other constants, and no symbol keys. Nothing
 * in it can change, so nothing needs to copy or search it again.
 */
export function isConstant(object: object): boolean {
  return ConstantMark.isOn(object);
}

/** @param copy a new object or array that contains only primitives and constants, and no symbol keys */
export function freezeAsConstant(copy: object): object {
  // The mark comes first, because newer engines reject a private field on a frozen object.
  return Object.freeze(new ConstantMark(copy));
}
