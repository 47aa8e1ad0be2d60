// Runs Apache Kafka's unmodified perf tools one after the other in one JVM, so that later runs use compiled code.
//
// Each line of input has an output file, a tool's class and its arguments, separated by tabs. When the tool returns,
// one line reports the JIT compiler's time as a share of the run. The JVM exits if a tool fails.
import java.io.PrintStream;
import java.lang.management.ManagementFactory;
import java.lang.reflect.Method;
import java.util.Arrays;
import java.util.Scanner;

public final class WarmTools {
    public static void main(String[] arguments) throws Exception {
        PrintStream reports = System.out;
        var compiler = ManagementFactory.getCompilationMXBean();
        for (var input = new Scanner(System.in); input.hasNextLine();) {
            String[] fields = input.nextLine().split("\t");
            long compiledMs = compiler.getTotalCompilationTime();
            long began = System.nanoTime();
            try (var output = new PrintStream(fields[0])) {
                System.setOut(output);
                run(Class.forName(fields[1]), Arrays.copyOfRange(fields, 2, fields.length));
            }
            reports.println((compiler.getTotalCompilationTime() - compiledMs) * 1e6 / (System.nanoTime() - began));
        }
    }

    private static void run(Class<?> tool, String[] arguments) throws ReflectiveOperationException {
        Method entry = Arrays.stream(tool.getDeclaredMethods()).filter(each -> each.getName().equals("mainNoExit"))
            .findAny().orElse(tool.getMethod("main", String[].class));
        entry.setAccessible(true);
        if (entry.invoke(null, (Object) arguments) instanceof Integer code && code != 0) System.exit(code);
    }
}
