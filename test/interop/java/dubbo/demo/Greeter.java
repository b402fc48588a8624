package demo;

public interface Greeter {
    /** Returns the label of the provider that has served the call. */
    String hello(String name);
}
