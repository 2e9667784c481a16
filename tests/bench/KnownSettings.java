/**
 * Prints the string constants of some classes and of their superclasses, each after the name of its
 * class. Kafka and Debezium have such a constant for the name of each setting.
 *
 *     java -cp JARS KnownSettings.java CLASS...
 */
void main(String[] names) throws Exception {
    for (String name : names) {
        for (Class<?> each = Class.forName(name); each != null; each = each.getSuperclass()) {
            for (Field field : each.getDeclaredFields()) {
                if (Modifier.isStatic(field.getModifiers()) && field.getType() == String.class) {
                    field.setAccessible(true);
                    IO.println(name + " " + field.get(null));
                }
            }
        }
    }
}
