// SPDX-License-Identifier: Apache-2.0
// Runs Kafka's command-line tools one after another in one JVM. A line of input has a tool's class,
// its standard input and its arguments. The line of output has the exit code, the standard output
// and the standard error. All fields but the code are in base64, and are separated by commas.
import java.io.BufferedReader;
import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.lang.reflect.InvocationTargetException;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Base64;
import java.util.List;
import org.apache.kafka.common.utils.internals.Exit;

public class Tools {
    static class Exited extends Error {}

    static Integer code;

    static String text(String field) {
        return new String(Base64.getDecoder().decode(field), StandardCharsets.UTF_8);
    }

    static String run(String[] fields) throws Exception {
        var out = new ByteArrayOutputStream();
        var err = new ByteArrayOutputStream();
        List<Runnable> hooks = new ArrayList<>();
        code = null;
        Exit.setShutdownHookAdder((name, hook) -> hooks.add(hook));
        Exit.setExitProcedure((status, message) -> {
            code = code == null ? status : code;
            System.setOut(new PrintStream(new ByteArrayOutputStream()));
            throw new Exited();
        });
        System.setIn(new ByteArrayInputStream(Base64.getDecoder().decode(fields[1])));
        System.setOut(new PrintStream(out, true, StandardCharsets.UTF_8));
        System.setErr(new PrintStream(err, true, StandardCharsets.UTF_8));
        Object arguments = Arrays.stream(fields).skip(2).map(Tools::text).toArray(String[]::new);
        try {
            Class.forName(text(fields[0])).getMethod("main", String[].class).invoke(null, arguments);
        } catch (InvocationTargetException failure) {
            if (code == null) {
                code = 1;
                failure.getCause().printStackTrace();
            }
        }
        hooks.forEach(Runnable::run);
        var base64 = Base64.getEncoder();
        return (code == null ? 0 : code) + "," + base64.encodeToString(out.toByteArray()) + ","
            + base64.encodeToString(err.toByteArray());
    }

    public static void main(String[] arguments) throws Exception {
        var requests = new BufferedReader(new InputStreamReader(System.in));
        PrintStream responses = System.out;
        for (String line; (line = requests.readLine()) != null;) {
            responses.println(run(line.split(",", -1)));
        }
        System.exit(0);
    }
}
